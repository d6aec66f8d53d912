/*
 * echo in JavaScript: sends back what each echo carries.
 */
import { ErrorCode, RpcError, node, useExactNumbers } from 'glomers';

useExactNumbers();

const state = node.state({ heard: 0 });

node.on('echo', ({ body }) => {
  if (body.echo === undefined) throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'missing field `echo`');
  state.heard++;
  return { type: 'echo_ok', echo: body.echo };
});
