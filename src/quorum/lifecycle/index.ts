// Decides when this agent is quorate, fences itself (R4), leaves, or recovers a cluster.

export { Lifecycle } from './lifecycle.ts';
export { type NodeContext, createComponents, type ClusterComponents } from './components.ts';
