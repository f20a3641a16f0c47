// The replicated cluster state: which changes are valid, and how new versions are adopted and
// passed on (R5 in RULES.md). consensus/ decides the changes.

export {
  applyChange,
  ENDED_SESSIONS_MAX,
  genesis,
  hasRoomFor,
  NO_CHANGE,
  withEntry,
} from './change-rules.ts';
export { type Adoption, Replica } from './replica.ts';
export { ClusterStateReplicator } from './replicator.ts';
