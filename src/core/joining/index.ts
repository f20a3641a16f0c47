// Exports of joining/.

export { Joining } from './joining.ts';
export { Streams } from './streams.ts';
