// The reasons to replace a task of the service "app".
import type { SmallCluster } from './cluster.ts'
import { FAULTS, HOST_FAULTS, START_FAULTS, type SuccessorFault } from './faults.ts'
import { SHAPES, type ServiceShape } from './shapes.ts'
import type { ServiceSketch } from './sketch.ts'
import type { ModelUser } from './user.ts'

export interface CaseStage {
  readonly cluster: SmallCluster
  readonly user: ModelUser
  readonly shape: ServiceShape
  readonly fault: SuccessorFault
  /** The node of the service's first task. */
  readonly home: string
}

export interface CauseScript {
  /** Defaults to a sound successor only. */
  readonly faults?: readonly SuccessorFault[]
  /** The service whose new spec has the fault. Otherwise, all new containers of "app" have it. */
  readonly deploys?: string
  /** Whether the change needs room on another node. */
  readonly needsRoom?: boolean
  /** Whether the service starts with all of its tasks on one node, as far as they fit. */
  readonly startsCrowded?: boolean
  /** Whether no node may end with two replicas. */
  readonly keepsSpread?: boolean
  /** Whether another service waits for room that it never had. */
  readonly hasRival?: boolean
  readonly initial?: ServiceSketch
  appliesTo?(shape: ServiceShape): boolean
  /** Runs to its end before the case begins. */
  prepare?(stage: CaseStage): Promise<void>
  begin(stage: CaseStage): Promise<void>
  undo?(stage: CaseStage): Promise<void>
}

const isScalable = ({ mode, mounts, peers }: ServiceShape): boolean =>
  !mode && !peers && !mounts?.[0]?.volumeExclusive
const rollBack = ({ user }: CaseStage) => user.rollBack('app')
const scaleBy =
  (more: number) =>
  ({ user, shape }: CaseStage) =>
    user.deploy('app', { replicas: (shape.replicas ?? 1) + more })

async function crash({ cluster }: CaseStage): Promise<void> {
  const first = cluster.processes().find(({ task }) => task.serviceName === 'app')
  if (first) cluster.agent(first.task.nodeId)?.crash(first)
}

/** Returns the nodes of the first two members. */
function twoHomes({ cluster }: CaseStage): readonly string[] {
  return [...new Set(cluster.containers().map(({ task }) => task.nodeId))].slice(0, 2)
}

export const CAUSES: Readonly<Record<string, CauseScript>> = {
  update: {
    keepsSpread: true,
    faults: FAULTS,
    deploys: 'app',
    begin: ({ user, fault }) => user.deploy('app', fault === 'sound' ? { revision: 2 } : {}, fault),
    undo: rollBack,
  },
  // Another service takes the room that the update releases.
  shrink: {
    faults: ['crashes-late'],
    deploys: 'app',
    hasRival: true,
    initial: { cpus: 3, replicas: 3 },
    appliesTo: shape => ['three', 'full', 'auto-rollback'].some(name => SHAPES[name] === shape),
    async begin({ user, fault }) {
      await user.deploy('other', { replicas: 1, cpus: 3 })
      await user.deploy('app', { cpus: 1 }, fault)
    },
  },
  rollback: {
    keepsSpread: true,
    faults: ['sound', 'no-image'],
    prepare: ({ user }) => user.deploy('app', { revision: 2 }),
    begin: rollBack,
  },
  'bad-rollback': {
    faults: ['crashes', 'crashes-late'],
    deploys: 'app',
    appliesTo: shape => ['three', 'full', 'auto-rollback'].some(name => SHAPES[name] === shape),
    async prepare({ user, fault }) {
      await user.deploy('app', {}, fault)
      await user.deploy('app', { revision: 2 })
    },
    begin: ({ user }) => user.rollBack('app', 2),
    undo: rollBack,
  },
  constraint: {
    needsRoom: true,
    startsCrowded: true,
    begin: ({ user, home }) => user.deploy('app', { constraints: [`node.hostname!=${home}`] }),
    undo: rollBack,
  },
  drain: {
    faults: HOST_FAULTS,
    needsRoom: true,
    begin: ({ user, home }) => user.setAvailability(home, 'DRAIN'),
    undo: ({ user, home }) => user.setAvailability(home, 'ACTIVE'),
  },
  'four-drains': {
    appliesTo: ({ mode, replicas }) => !mode && !replicas,
    async begin({ user, cluster, home }) {
      for (let round = 0; round < 4; round++) {
        const nodeId = cluster.processes().at(-1)?.task.nodeId ?? home
        await user.setAvailability(nodeId, 'DRAIN')
        await cluster.run(15_000)
        const agent = cluster.agent(nodeId)
        if (agent?.isLost) agent.wasLostInDrain = true
        await user.setAvailability(nodeId, 'ACTIVE')
      }
    },
  },
  'two-drains': {
    needsRoom: true,
    appliesTo: ({ isGroup = false }) => isGroup,
    async begin(stage) {
      for (const id of twoHomes(stage)) await stage.user.setAvailability(id, 'DRAIN')
    },
    async undo(stage) {
      for (const id of twoHomes(stage)) await stage.user.setAvailability(id, 'ACTIVE')
    },
  },
  'two-drains-without-data': {
    appliesTo: ({ isGroup = false, movesData = false }) => isGroup && movesData,
    async begin(stage) {
      for (const id of twoHomes(stage)) await stage.user.drainWithoutData(id)
    },
  },
  'label-removed': {
    faults: ['sound', 'no-image'],
    needsRoom: true,
    initial: { constraints: ['node.labels.web==yes'] },
    begin: ({ user, home }) => user.setLabels(home, {}),
    undo: ({ user, home }) => user.setLabels(home, { web: 'yes' }),
  },
  rebalance: {
    faults: HOST_FAULTS,
    startsCrowded: true,
    appliesTo: ({ mode, isTight, replicas = 1 }) => !mode && !isTight && replicas > 1,
    begin: ({ user }) => user.rebalance('app'),
  },
  'scale-up': { needsRoom: true, appliesTo: isScalable, begin: scaleBy(1), undo: scaleBy(0) },
  'scale-down': { appliesTo: isScalable, prepare: scaleBy(1), begin: scaleBy(0) },
  'scale-down-in-restart': {
    appliesTo: shape => isScalable(shape) && !shape.replicas,
    prepare: scaleBy(1),
    async begin(stage) {
      await crash(stage)
      await stage.cluster.run(2_000)
      await scaleBy(0)(stage)
    },
  },
  crash: { begin: crash },
  eviction: {
    faults: START_FAULTS,
    deploys: 'urgent',
    needsRoom: true,
    appliesTo: ({ cpus }) => cpus !== undefined,
    begin: ({ user, fault }) =>
      user.deploy('urgent', { replicas: 3, cpus: 1.5, priority: 5 }, fault),
  },
}
