import { CHECKPOINTS } from './checkpoints/scenarios.ts'
import { runEvictions } from './evictions/run.ts'
import { BAD_RELEASES } from './releases/bad.ts'
import { GOOD_RELEASES } from './releases/good.ts'
import { GROUPS } from './scenarios/groups.ts'
import { NETWORKS } from './scenarios/networks.ts'
import { PARTITIONS } from './scenarios/partitions.ts'
import { PLACEMENT } from './scenarios/placement.ts'
import { REPLACEMENT } from './scenarios/replacement.ts'
import { ROUTES } from './scenarios/routes.ts'
import { SESSIONS } from './scenarios/sessions.ts'
import { SICK_NODES } from './scenarios/sick-nodes.ts'
import { SLOW_HOSTS } from './scenarios/slow-hosts.ts'
import { VOLUMES } from './scenarios/volumes.ts'
import { WORKLOADS } from './scenarios/workloads.ts'

/** All scripted scenarios, keyed by name. */
export const SCENARIOS = {
  ...WORKLOADS,
  ...PLACEMENT,
  ...REPLACEMENT,
  ...NETWORKS,
  ...ROUTES,
  ...VOLUMES,
  ...GROUPS,
  ...SICK_NODES,
  ...SESSIONS,
  ...SLOW_HOSTS,
  ...PARTITIONS,
  ...CHECKPOINTS,
  'good-releases': GOOD_RELEASES,
  'bad-releases': BAD_RELEASES,
  /** Scenario: priorities and short capacity, on a cheaper cluster with its own checker. */
  evictions: { run: runEvictions },
  /** Scenario: random commands and faults lose no write. It loads the CLI, which no other needs. */
  'acknowledged-writes': {
    run: async (seed: number, trace?: (line: string) => void) =>
      (await import('./writes/run.ts')).runWrites(seed, trace),
  },
}

export type ScenarioName = keyof typeof SCENARIOS
