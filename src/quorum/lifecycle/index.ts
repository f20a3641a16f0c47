// Decides when this agent is quorate, fences itself (R4), leaves, or recovers a cluster.

export { type ClusterComponents, createComponents, type NodeContext } from './components.ts';
export { Lifecycle } from './lifecycle.ts';
