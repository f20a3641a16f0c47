// Exports of cluster/.

export { ClusterMember } from './cluster-member.ts';
export { ClusterMembers } from './cluster-members.ts';
