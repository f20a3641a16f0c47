// Decides which process of the own cluster uses an id, and remembers when each was last heard.

export { ClusterMember } from './cluster-member.ts';
export { ClusterMembers } from './cluster-members.ts';
