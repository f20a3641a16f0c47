// The HTTP servers of the agent. They check each request, and decide who may send it.

export { openApi } from './open-api.ts';
export { ApiServer, type ApiServerOptions, LIMITS } from './server.ts';
export { membersJson, statusJson } from './views.ts';
