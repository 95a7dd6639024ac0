// Soak test drills that make a single RPC: reads, streams, and deliberately rejected calls to
// methods that are destructive or can succeed only once.
import { type Code, hasCode } from '../../../runtime/errors.ts'
import type { RpcClient } from '../clients/rpc.ts'
import { BASE, GREETING } from '../fixtures.ts'
import { type Drill, type Turn, disconnectDelayMs, rpcOf } from './drill.ts'

type Request = object | ((turn: Turn) => object)
type Client = (turn: Turn) => RpcClient

const local: Client = ({ via }) => via.rpc
const remote: Client = ({ via }) => via.remoteRpc
const manager: Client = ({ via }) => via.managerRpc
const joiner: Client = ({ via }) => via.joinerRpc
/** Only the leader serves agents and relays. */
const leaderPort: Client = ({ clients }) => clients[0].managerRpc

const valueOf = (request: Request, turn: Turn): object =>
  typeof request === 'function' ? (request(turn) as object) : request

function ok(name: string, request: Request = {}, client: Client = rpcOf): Drill {
  return {
    endpoints: [`rpc ${name}`],
    mode: 'real',
    run: turn => client(turn).call(name, valueOf(request, turn)),
    abandon: turn => client(turn).abandon(name, valueOf(request, turn), disconnectDelayMs(turn)),
  }
}

function rejected(name: string, code: Code, request: Request = {}, client: Client = rpcOf): Drill {
  const drill = ok(name, request, client)
  return {
    ...drill,
    mode: 'rejected',
    run: turn =>
      drill.run(turn).then(
        () => Promise.reject(new Error(`succeeded, but ${code} was expected`)),
        (error: unknown) => {
          if (!hasCode(error, code)) throw error
        },
      ),
  }
}

/**
 * Creates a drill for a call that may either succeed or be rejected, depending on which scenarios
 * have already run.
 */
function okOrRejected(name: string, codes: readonly Code[]): Drill {
  const drill = ok(name)
  return {
    ...drill,
    mode: 'rejected',
    run: turn =>
      drill.run(turn).catch((error: unknown) => {
        if (!hasCode(error, ...codes)) throw error
      }),
  }
}

/** Reads a stream until `text` arrives, then disconnects. */
function stream(name: string, text: string, request: Request, client: Client = rpcOf): Drill {
  return {
    endpoints: [`rpc ${name}`],
    mode: /^status: (?!OK)/.test(text) ? 'rejected' : 'real',
    run: turn => client(turn).open(name, valueOf(request, turn)).closeAfter(text),
    async abandon(turn) {
      const feed = client(turn).open(name, valueOf(request, turn))
      await new Promise(resume => setTimeout(resume, disconnectDelayMs(turn)))
      feed.close()
    },
  }
}

const base = { id: BASE }
const unknown = { id: 'unknown' }
const task = (turn: Turn): object => ({ id: turn.task.id })
const LISTS = 'Nodes Services Tasks Networks Secrets Configs Stacks Volumes Containers'.split(' ')

export const RPC_CALLS: readonly Drill[] = [
  ...['whoAmI', 'listUsers', 'listRoles', 'listCredentials'].map(name => ok(`Access.${name}`)),
  ok('Access.listAudit', () => ({ sinceMs: Date.now() - 1_000, limit: 5 })),
  ok('Access.noteUse', {}, manager),
  ok('Control.copyGitRecords', {}, manager),
  ok('CA.getRootCertificate', {}, joiner),
  ok('Health.check'),
  ok('Local.info'),
  ...LISTS.map(kind => ok(`Control.list${kind}`)),
  ...['Service', 'Network', 'Secret', 'Config'].map(kind => ok(`Control.get${kind}`, base)),
  ...['Cluster', 'JoinTokens', 'UnlockKey'].map(kind => ok(`Control.get${kind}`)),
  ok('Control.getManagerStatus', { all: true }),
  ok('Control.getNode', turn => ({ id: turn.task.nodeId })),
  ok('Control.planDrain', turn => ({ id: turn.task.nodeId, moveData: true })),
  ok('Control.drainNode', turn => ({ id: turn.task.nodeId, cancel: true })),
  ok('Control.getTask', task),
  ok('Control.explainTask', task),
  ok('Control.getContainer', turn => ({ id: turn.task.containerId })),
  ok('Control.listRevisions', base),
  ok('Control.listRetainedImages', {}),
  ok('Control.listProblems', {}),
  ok('Control.listRoutes', { checkNodes: true }),
  ok('Control.listStackRevisions', { name: BASE }),
  ok('Control.listCheckpoints', { name: BASE }),
  ok('Control.getStackSource', { name: BASE }),
  ok('Control.listEvents', () => ({ sinceMs: Date.now() - 1_000, limit: 20 })),
  ok('Control.getRouteTraffic', () => ({})),
  ok('Control.getUsage', turn => ({ tasks: [turn.task.id], spanMs: 60_000, stepMs: 10_000 })),
  ok('Control.explainName', turn => ({ name: BASE, type: 'A', task: turn.task.id })),
  ok('Control.rebalance', { dryRun: true }),
  ok('Control.finishUpgrade'),
  ok('Control.issueMetricsToken'),
  ok('Control.listBackupTargets'),
  ok('Control.listCertificates'),
  ok('Control.listAlerts'),
  ok('Control.listAlertChannels'),
  ok('Control.listGitLinks'),

  stream('Control.watch', 'version', { kinds: ['node'] }),
  stream('Logs.subscribe', GREETING, {
    targets: [BASE],
    query: { follow: true, stdout: true, tail: -1 },
  }),
  stream('Control.readAccessLog', 'positions', { follow: true, tail: 1 }),
  stream('Local.backup', 'data', {}, local),
  stream(
    'Engines.call',
    'status: OK',
    turn => ({ order: { nodeId: turn.task.nodeId, call: { method: 'GET', path: '/_ping' } } }),
    leaderPort,
  ),

  // The soak test scenarios cover successful calls to these methods.
  rejected('Control.checkNetworks', 'NotFound', { networks: ['unknown'] }),
  rejected('Control.explainPath', 'NotFound', { from: 'unknown', to: 'unknown' }),
  rejected('Control.runJob', 'FailedPrecondition', base),
  rejected('Control.createOneOff', 'NotFound', { id: 'unknown' }),
  rejected('Control.startOneOff', 'FailedPrecondition', base),
  rejected('Control.waitOneOff', 'FailedPrecondition', base),
  rejected('Control.backupCluster', 'InvalidArgument', { settings: { repository: 'relative' } }),
  // This call may be rejected, because a scenario sets the backup destination shortly before it
  // creates the repository.
  okOrRejected('Control.listClusterBackups', ['FailedPrecondition', 'NotFound']),
  rejected('Control.createContainer', 'InvalidArgument'),
  ...['updateContainer', 'removeContainer', 'takePorts', 'disconnectContainer']
    .concat(
      'moveVolume',
      'setVolumeFailover',
      'failoverVolume',
      'backupVolume',
      'listVolumeBackups',
    )
    .map(name => rejected(`Control.${name}`, 'NotFound', unknown)),
  rejected('Control.connectContainer', 'NotFound', { ...unknown, network: { target: BASE } }),
  rejected('Control.restoreVolume', 'NotFound', { ...unknown, name: 'restored' }),
  rejected('Control.planVolumeRestore', 'NotFound', { ...unknown, name: 'restored' }),
  rejected('Control.planVolumeMove', 'NotFound', unknown),
  ...['backupStack', 'listStackBackups', 'restoreStack'].map(name =>
    rejected(`Control.${name}`, 'NotFound', { name: 'unknown' }),
  ),
  rejected('Control.cloneStack', 'NotFound', { name: 'copy', source: 'unknown' }),
  rejected('Control.createBackupTarget', 'InvalidArgument', { name: 'cluster' }),
  rejected('Control.removeBackupTarget', 'NotFound', { name: 'unknown' }),
  rejected('Control.createAlertChannel', 'InvalidArgument'),
  rejected('Control.testAlertChannel', 'NotFound', unknown),
  rejected('Control.removeAlertChannel', 'NotFound', unknown),
  rejected('Control.createAlertSilence', 'InvalidArgument'),
  rejected('Control.purgeLogs', 'InvalidArgument', { name: '*' }),
  rejected('Control.removeAlertSilence', 'NotFound', { name: 'unknown' }),
  rejected('Control.linkGit', 'InvalidArgument'),
  rejected('Control.listGitAttempts', 'NotFound', { stack: 'unknown' }),
  rejected('Control.cancelGit', 'NotFound', { stack: 'unknown' }),
  ...['getGitLog', 'syncGit', 'pollGit', 'pauseGit', 'resumeGit', 'unlinkGit'].map(name =>
    rejected(`Control.${name}`, 'NotFound', { stack: 'unknown' }),
  ),
  rejected('Control.renewCertificate', 'NotFound', { name: 'unknown.test' }),
  rejected('Control.prepareSeed', 'NotFound', {
    spec: { annotations: { name: 'seeded' } },
    nodeId: 'unknown',
  }),
  rejected('Control.putBundle', 'InvalidArgument', { name: 'drill' }),
  rejected('Control.readSeed', 'NotFound', { ...unknown, stepId: 'drill', list: {} }),
  rejected('Control.writeSeed', 'NotFound', { ...unknown, stepId: 'drill', apply: {} }),
  rejected('Access.changePassword', 'FailedPrecondition'),
  rejected('Access.openSession', 'Unauthenticated', { code: 'unknown' }, manager),

  rejected('Control.acceptData', 'NotFound', unknown),
  rejected('Control.replaceSlot', 'NotFound', unknown),
  rejected('Control.checkpointStack', 'FailedPrecondition', { name: BASE }),
  rejected('Control.removeCheckpoint', 'NotFound', { name: BASE, id: 'unknown' }),
  rejected('Control.cancelRollback', 'FailedPrecondition', { name: BASE }),
  rejected('Control.settleVolume', 'NotFound', unknown),
  rejected('Control.removeBackupDestination', 'NotFound', unknown),
  rejected('Control.cancelVolumeBackup', 'NotFound', unknown),
  rejected('Control.cancelVolumeMove', 'NotFound', unknown),
  rejected('Control.decideRollout', 'FailedPrecondition', base),
  rejected('Control.pauseUpdate', 'FailedPrecondition', { ...base, paused: true }),
  rejected('Control.removeNode', 'NotFound', unknown),
  rejected('CA.issueCertificate', 'InvalidArgument', {}, manager),
  rejected('Local.init', 'FailedPrecondition', {}, local),
  rejected('Local.join', 'FailedPrecondition', {}, local),
  rejected('Local.leave', 'FailedPrecondition', {}, local),
  rejected('Local.unlock', 'FailedPrecondition', {}, local),
  stream('Local.restore', 'status: FailedPrecondition', { last: true }, local),
  stream('Dispatcher.stream', 'status: NotFound', { streamId: 'unknown' }, leaderPort),
  { ...stream('Dispatcher.image', 'does not specify an image', {}, leaderPort), mode: 'rejected' },

  // If the caller were authorized, these calls would change the cluster membership or replace an
  // agent's session.
  rejected('Local.unfence', 'PermissionDenied', {}, remote),
  rejected('Local.recover', 'PermissionDenied', {}, remote),
  rejected('Control.leaveCluster', 'PermissionDenied', {}, remote),
  rejected('Raft.join', 'Unauthenticated', {}, joiner),
  rejected('Raft.leave', 'Unauthenticated', {}, joiner),
  stream('Raft.messages', 'status: Unauthenticated', {}, joiner),
  stream('Dispatcher.session', 'status: Unauthenticated', {}, joiner),
]
