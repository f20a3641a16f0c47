// The agent's settings, including those of the optional layers. This isn't part of layers.ts,
// because `quorate agent --help` shouldn't have to load the whole agent.

import { SETTINGS_WITH_HOOKS } from '../../monitor/hooks/hook-settings.ts';

export const ALL_SETTINGS = SETTINGS_WITH_HOOKS;
