// Systematic exploration. Whereas the simulator's scenes rely on random faults, this plays one
// short story under many orderings of its packets, commands and disk writes.
//
// - A *story* (story.ts) is a small scenario in which a few things happen to a cluster at once.
// - The *director* (director.ts) holds the resulting events back, and releases them one at a time.
// - A *schedule* (schedule.ts) lists the *deviations* from the director's normal order, such as a
//   packet that is lost.
//
// play.ts plays one schedule, and explore.ts searches through many, up to a limit.

export { describeExploration, explore } from './explore.ts';
export { playSchedule } from './play.ts';
export { formatSchedule, parseSchedule } from './schedule.ts';
export { STORIES, STORY_MUTANTS } from './stories.ts';
