// Systematic exploration. Where scenes rely on random faults, this plays a short story under many
// orderings of its packets, commands and disk writes, up to a limit.

export { coverage, explore } from './explore.ts';
export { playSchedule } from './play.ts';
export { readSchedule, scheduleText } from './schedule.ts';
export { PLANTED, STORIES } from './stories.ts';
