// Declares types for msgpackr's two entry points. The package's own declarations re-export from
// '.', which an ES module can't resolve, so our imports would silently be `any`.

declare module 'msgpackr/pack' {
  export { Packr, RESET_BUFFER_MODE } from 'msgpackr';
}

declare module 'msgpackr/unpack' {
  export { Unpackr } from 'msgpackr';
}
