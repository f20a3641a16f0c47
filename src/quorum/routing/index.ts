// Gets a message to a member, directly or by way of another member.

export { PeerRouter } from './peer-router.ts';
