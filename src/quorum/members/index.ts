// Tracks the processes in our own cluster, and which of them gets to use each id.

export { ClusterMember } from './cluster-member.ts';
export { ClusterMembers, hasSessionChanged } from './cluster-members.ts';
export { RetryTimeout } from './retry-timeout.ts';
export { voterAllowance } from './voter-allowance.ts';
