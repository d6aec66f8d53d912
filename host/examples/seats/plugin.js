import { ErrorCode, RpcError, disk, node } from 'glomers';

node.state({});

node.on('sell', async ({ body: { seat, buyer } }) => {
  if (!Number.isInteger(seat) || typeof buyer !== 'string') {
    throw new RpcError(ErrorCode.MALFORMED_REQUEST, 'expected an integer `seat` and a string `buyer`');
  }
  const owner = disk.read(`seat/${seat}`) ?? buyer;
  disk.write(`seat/${seat}`, owner);
  await disk.sync();
  if (owner !== buyer) throw new RpcError(ErrorCode.PRECONDITION_FAILED, 'the seat is sold');
  if (!disk.read(`paid/${seat}`)) {
    await node.call('payments', { type: 'charge', seat, buyer, key: `seat/${seat}` }).catch((error) => {
      // The call's own code could claim that the request has had no effect.
      throw new RpcError(ErrorCode.CRASH, `the seat is held, but may not be paid: ${error.message}`);
    });
    disk.write(`paid/${seat}`, true);
  }
  return { type: 'sell_ok' };
});

node.on('owner', async ({ body: { seat } }) => {
  const buyer = disk.read(`seat/${seat}`) ?? null;
  await disk.sync();
  return { type: 'owner_ok', buyer };
});
