// Finds a way to a member: directly, or through another one.

export { Routes } from './routes.ts';
