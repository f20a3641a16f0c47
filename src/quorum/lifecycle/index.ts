// Decides when this agent is quorate, and when it fences itself, leaves or recovers a cluster.

export {
  type ClusterComponents,
  type CurrentCluster,
  createComponents,
  type NodeContext,
} from './components.ts';
export { wouldLeavingChangeVoters } from './departure.ts';
export { Lifecycle } from './lifecycle.ts';
