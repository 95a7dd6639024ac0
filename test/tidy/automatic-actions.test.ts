// Goal: the guide's list of automatic actions covers every control loop of the leader, and uses the
// real names of events and switches.
// Method: parse the page's tables, and compare them with the loops of a leadership term, the code
// that derives events, the commands' flags and the daemon's options.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { leaderTerm } from '../../manager/leader-term.ts'
import { NODE_STATES } from '../../services/kinds/enum-names.ts'
import { actionText } from '../../services/events/event.ts'
import { stateFromName } from '../../services/task/task.ts'
import { World } from '../manager/world.ts'

const root = resolve(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const PAGE = 'docs/guide/automatic-actions.md'
const EVENT_SOURCES = 'manager/state/store/events'

/** For each loop whose work users can notice, how one of its rows begins. */
const ROW_OF_LOOP: Readonly<Record<string, string>> = {
  acme: "Obtains or renews a site's",
  'alert-delivery': 'Sends an [alert]',
  alerts: 'Sends an [alert]',
  autoscaler: 'Changes the replica count',
  'backup-holders': 'Copies backups in the cluster',
  certificates: 'Renews the root',
  'checkpoint-transfers': "Transfers a volume's checkpoints",
  checkpoints: 'Takes a checkpoint',
  'cluster-backups': 'Backs up a volume, a stack or the cluster',
  containers: 'Recreates a standalone container',
  'content-copies': 'Keeps built images',
  'data-marks': 'Holds back new tasks',
  deploys: 'Rolls back the whole stack',
  directories: 'Lists a volume',
  dispatcher: 'Marks a node as down',
  'drain-finisher': 'Finishes a drain',
  'floating-address': 'Moves the floating address',
  'git-deploys': 'Deploys a commit',
  'git-polls': 'Deploys a commit',
  'git-statuses': 'Deploys a commit',
  'group-health': 'Leaves an unhealthy member',
  'kept-volumes': 'Holds back new tasks',
  'node-enforcer': "Stops waiting for a node's replaced tasks",
  'old-copies': "Deletes a moved volume's old copy",
  'one-offs': 'Stops a `skein run` command',
  orchestrator: 'Replaces a task',
  reaper: "Removes a replica's oldest stopped task",
  rebalancer: 'Moves a task without data',
  'revision-watch': 'Pauses an update',
  rollouts: 'Promotes a canary',
  scheduler: 'Starts a pending task',
  schedules: 'Runs a job',
  'slot-data': "Moves a replica's anonymous",
  'stack-backups': 'Backs up a volume, a stack or the cluster',
  stacks: 'Passes a route',
  'stale-hosts': 'Keeps old tasks running',
  'volume-backups': 'Backs up a volume, a stack or the cluster',
  'volume-failovers': 'Restores the last backup',
  'volume-tidier': "Deletes a moved volume's old copy",
  volumes: 'Lists a volume',
}

/** The other loops, and why they need no row. */
const LOOPS_WITHOUT_ROW: Readonly<Record<string, string>> = {
  addresses: 'keeps an index in memory',
  allocator: 'assigns the addresses and ports that a spec requests',
  clones: 'carries out `stack clone`, and `stack rm` for a sealed copy',
  encryption: 'carries out `network encrypt`',
  'failover-readiness': 'only reports',
  'file-copies': 'only reports',
  paths: 'only records which nodes have a host path',
  role: 'carries out `node promote` and `node demote`',
  'root rotation': 'carries out `swarm ca --rotate`',
  'seed-reverts': 'carries out a rollback',
  'set-aside': 'carries out `stack rm`, and measures data',
  timekeeper: 'corrects stored timestamps',
  'volume-mover':
    'carries out the moves, restores and rollbacks that a user or another loop starts',
  withdrawal: 'is a step of every planned stop',
}

const rows = [...read(PAGE).matchAll(/^\| (?!Skein \|)(.+) \|$/gm)].map(([, line = '']) => {
  const [action = '', trigger = '', event = '', control = ''] = line.split(' | ')
  return { action, trigger, event, control }
})

t.test('every row has an action, a trigger, an event and a switch', async t => {
  t.not(rows.length, 0)
  t.same(
    rows.filter(row => Object.values(row).includes('')),
    [],
  )
})

t.test('every loop of the leader has a row, or a reason for having none', async t => {
  t.same(
    loopNames().toSorted(),
    [...Object.keys(ROW_OF_LOOP), ...Object.keys(LOOPS_WITHOUT_ROW)].toSorted(),
    `describe a new loop in ${PAGE}, and list it in this test`,
  )
  t.same(
    Object.values(ROW_OF_LOOP).filter(start => !rows.some(row => row.action.startsWith(start))),
    [],
  )
})

t.test('the events exist', async t => {
  const source = readdirSync(join(root, EVENT_SOURCES))
    .map(file => read(join(EVENT_SOURCES, file)))
    .join('\n')
  const exists = (name: string): boolean =>
    source.includes(`'${name}'`) ||
    actionText(name) !== name ||
    stateFromName(name) !== undefined ||
    Object.values(NODE_STATES).includes(name)
  const events = rows.flatMap(({ event }) => matches(event, /`([a-z-]+)`/g))
  t.not(events.length, 0)
  t.same(
    events.filter(name => !exists(name)),
    [],
  )
})

t.test('the flags and daemon options exist', async t => {
  const reference = readdirSync(join(root, 'docs/reference'), { recursive: true, encoding: 'utf8' })
    .filter(file => /^(commands|configuration).*\.md$/.test(file))
    .map(file => read(join('docs/reference', file)))
    .join('\n')
  const known = new Set(matches(reference, /[ `]((?:--)?[a-z][a-z-]+)(?=[ `])/g))
  const names = rows.flatMap(({ control }) => [
    ...matches(control, /[ `](--[a-z-]+)/g),
    ...matches(control, /`([a-z]+(?:-[a-z]+)+)`/g),
  ])
  t.not(names.length, 0)
  t.same(
    names.filter(name => !known.has(name)),
    [],
  )
})

function matches(text: string, pattern: RegExp): readonly string[] {
  return [...text.matchAll(pattern)].map(([, match = '']) => match)
}

/** The loops are never started, so the Raft member and the outbound clients are not called. */
function loopNames(): readonly string[] {
  const { deps } = new World()
  const member = { store: deps.store, status: () => ({}) }
  const clients = { internet: {}, alerts: {}, git: {}, save: {} }
  const { loops } = leaderTerm(1, member as never, { ...deps, ...clients } as never)
  return loops.map(({ name }) => name)
}
