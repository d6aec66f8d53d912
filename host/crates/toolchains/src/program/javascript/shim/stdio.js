/** The standard streams. They are pipes, as under Maelstrom. */
import { read, write } from 'glomers:script/files';
import { Buffer } from 'glomers:sdk/web/buffer.js';
import { nextTick } from './loop.js';
import { complete } from './missing.js';
import { READ_SIZE, Readable, Writable } from './streams.js';

let isRequested = false;

/** Standard input as the event loop sees it. */
export const input = {
  isReferenced: true,
  isWanted: () => isRequested && !stdin.destroyed && (stdin.readableFlowing !== false || stdin.listenerCount('readable') > 0),
  receive() {
    isRequested = false;
    const bytes = Buffer.from(read(0, READ_SIZE));
    stdin.push(bytes.length > 0 ? bytes : null);
  },
};

class Input extends Readable {
  fd = 0;

  _read() {
    isRequested = true;
  }

  ref() {
    input.isReferenced = true;
    return this;
  }

  unref() {
    input.isReferenced = false;
    return this;
  }
}

/** Node.js writes to a pipe synchronously. */
class Output extends Writable {
  bytesWritten = 0;
  _isStdio = true;
  _handle = { setBlocking: () => 0 };

  /** @param {number} fd */
  constructor(fd) {
    super();
    this.fd = fd;
  }

  /** @type {(bytes: Uint8Array, done: () => void) => void} */
  _write(bytes, done) {
    write(this.fd, bytes);
    this.bytesWritten += bytes.length;
    done();
  }

  /** @param {unknown} [error] Node.js never closes these streams. */
  destroy(error) {
    if (error) nextTick(() => this.emit('error', error));
    return this;
  }
}

complete(Input.prototype, 'process.stdin');
complete(Output.prototype, 'process.stdout');

/** @type {any[]} */
export const [stdin, stdout, stderr] = [new Input(), new Output(1), new Output(2)];
