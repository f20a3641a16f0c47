// Gets a message to a member, directly or by way of another member.

export { Routes } from './routes.ts';
