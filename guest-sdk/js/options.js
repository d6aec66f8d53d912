/* The project's settings for the SDK. You may edit this file, and `host new .` keeps it. */

/**
 * Whether a hot swap repeats `init` before it loads the state. If not, loading takes its place,
 * which suits a plugin whose setup must run only once. Without `node.onStart`, `init` is the start hook and always runs.
 * @type {boolean}
 */
export const REPEAT_INIT = true;
