import { ACCESS } from './access.ts'
import { ALERTS } from './alerts.ts'
import { BACKUP_TARGETS } from './backup-targets.ts'
import { CERTIFICATES } from './certificates.ts'
import { DISSOLVING, FORMING, OPERATING } from './cluster.ts'
import { CONTAINERS } from './containers.ts'
import { GENERAL } from './general.ts'
import { GIT } from './git.ts'
import { JOBS } from './jobs.ts'
import { NETWORKS } from './networks.ts'
import { NODES } from './nodes.ts'
import { PAYLOADS } from './payloads.ts'
import { REMOTE } from './remote.ts'
import { ROUTES } from './routes.ts'
import type { CommandScenario } from './scenario.ts'
import { SERVICES } from './services.ts'
import { STACKS } from './stacks.ts'
import { IMAGES, VOLUMES } from './storage.ts'

/**
 * One scenario for each command, in execution order. Scenarios within a group depend on each other.
 * Every group except the first and the last requires only a three-node cluster.
 */
export const SCENARIOS: readonly CommandScenario[] = [
  ...FORMING,
  ...GENERAL,
  ...PAYLOADS,
  ...ACCESS,
  ...REMOTE,
  ...SERVICES,
  ...CONTAINERS,
  ...JOBS,
  ...ROUTES,
  ...STACKS,
  ...GIT,
  ...NETWORKS,
  ...VOLUMES,
  ...BACKUP_TARGETS,
  ...CERTIFICATES,
  ...ALERTS,
  ...IMAGES,
  ...NODES,
  ...OPERATING,
  ...DISSOLVING,
]
