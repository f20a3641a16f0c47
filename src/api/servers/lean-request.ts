// Keeps a request's headers from costing many times their size in memory.

import { IncomingMessage } from 'node:http';

/** The headers that we or Node's server use. To read another header, add its name here first. */
const USED_HEADERS = /^(connection|content-length|expect|host|origin|te|transfer-encoding)$/i;

type AddHeaderLine = (name: string, value: string, headers: object) => void;

const { _addHeaderLine: addHeaderLine } = IncomingMessage.prototype as unknown as {
  readonly _addHeaderLine: AddHeaderLine;
};

/**
 * A request whose `headers` object has only the headers that we use. By default, Node stores every
 * header as a property of that object. If a header has a name such as `3321`, V8 treats the name as
 * an array index, and reserves tens of kilobytes. A flood of such requests on 1,100 connections
 * would cost 300 MB.
 */
export class LeanRequest extends IncomingMessage {
  /**
   * Stores a header if we use it. Node calls this undocumented method for each header. If a later
   * version of Node stops doing so, requests still work, and only use more memory.
   */
  _addHeaderLine(name: string, value: string, headers: object): void {
    if (USED_HEADERS.test(name)) addHeaderLine.call(this, name, value, headers);
  }
}
