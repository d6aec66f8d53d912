// Keeps the keyboard's focus on the page when the element that has it is replaced or hidden.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/** @param {HTMLElement} element */
function focusOn(element) {
  if (element.tabIndex < 0) element.tabIndex = -1;
  element.focus({ preventScroll: true });
}

/** The focus moves to the nearest container that is left. When the details close, it returns to where they were opened. */
function keepFocus() {
  /** The focused element and its containers, innermost first, and the same for the last one outside the details. */
  let path = [], opener = [];
  addEventListener('focusin', event => {
    path = event.composedPath().filter(element => element instanceof Element && element !== document.body && element !== document.documentElement);
    if (!path.includes($('#detail'))) opener = path;
  });
  // The mouse may take the focus away on purpose.
  addEventListener('pointerdown', () => { path = []; }, { capture: true });
  const isShown = (/** @type {HTMLElement} */ element) => element.checkVisibility();
  new MutationObserver(() => {
    if (!path.length || isShown(path[0]) || !document.hasFocus()) return;
    const isClosed = path.includes($('#detail')) && $('#detail').hidden;
    const left = (isClosed ? opener : path).find(isShown) ?? $('#overview');
    focusOn(left.querySelector('button[aria-current="true"]') ?? left);
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ['hidden', 'aria-current'] });
}
