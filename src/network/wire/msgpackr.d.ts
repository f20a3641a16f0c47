// Gives msgpackr's two entry points their types. Its own declarations for them re-export from '.',
// which an ES module can't resolve, so everything that we import would silently be `any`.

declare module 'msgpackr/pack' {
  export { Packr, RESET_BUFFER_MODE } from 'msgpackr';
}

declare module 'msgpackr/unpack' {
  export { Unpackr } from 'msgpackr';
}
