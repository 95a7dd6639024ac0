// The authorization rules, with one entry for each method of the manager API and each route of the
// Docker API. A method without an entry fails the type check, and a route without an entry fails a
// test in test/daemon/api/https. Each entry lists the node roles that may make the call, and the
// permission (services/permissions/permissions.ts) and target that a user needs.
import type { ServiceName } from '../../../proto/handlers.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import type { AccessRule } from '../../../manager/access/authorizer.ts'
import type { Permission } from '../../../services/permissions/permissions.ts'

type Role = Exclude<Caller['role'], 'person'>

const ANYONE: readonly Role[] = ['manager', 'worker', 'local', 'none']
const MEMBERS: readonly Role[] = ['manager', 'worker', 'local']
const NODES: readonly Role[] = ['manager', 'worker']
const MANAGERS: readonly Role[] = ['manager']
const OPERATORS: readonly Role[] = ['manager', 'local']
const LOCAL: readonly Role[] = ['local']

type MethodName = {
  [K in ServiceName]: `${K}.${keyof HandlersOf<K> & string}`
}[ServiceName]

export interface MethodRule {
  readonly nodes: readonly Role[]
  readonly users: AccessRule
}

const rule = (nodes: readonly Role[], users: AccessRule): MethodRule => ({ nodes, users })

export const METHODS: Readonly<Record<MethodName, MethodRule>> = {
  'Access.whoAmI': rule(OPERATORS, 'anyone'),
  'Access.listUsers': rule(OPERATORS, ['people', 'everything']),
  'Access.createUser': rule(OPERATORS, ['people', 'everything']),
  'Access.updateUser': rule(OPERATORS, ['people', 'everything']),
  'Access.removeUser': rule(OPERATORS, ['people', 'everything']),
  'Access.listRoles': rule(OPERATORS, ['people', 'everything']),
  'Access.createRole': rule(OPERATORS, ['people', 'everything']),
  'Access.updateRole': rule(OPERATORS, ['people', 'everything']),
  'Access.removeRole': rule(OPERATORS, ['people', 'everything']),
  'Access.changePassword': rule(OPERATORS, 'anyone'),
  // The handlers for these methods check that the caller has the `people` permission before
  // granting access to any credentials other than the caller's own.
  'Access.listCredentials': rule(OPERATORS, 'anyone'),
  'Access.createCredential': rule(OPERATORS, 'anyone'),
  'Access.removeCredential': rule(OPERATORS, 'anyone'),
  'Access.listAudit': rule(OPERATORS, ['people', 'everything']),
  'Access.openSession': rule(MANAGERS, 'nobody'),
  'Access.noteUse': rule(MANAGERS, 'nobody'),

  'CA.getRootCertificate': rule(ANYONE, 'anyone'),
  'CA.issueCertificate': rule(ANYONE, 'nobody'),

  'Control.getCluster': rule(OPERATORS, ['view', 'contents']),
  'Control.updateCluster': rule(OPERATORS, ['cluster', 'everything']),
  'Control.listClusterBackups': rule(OPERATORS, ['cluster', 'everything']),
  'Control.backupCluster': rule(OPERATORS, ['cluster', 'everything']),
  'Control.finishUpgrade': rule(OPERATORS, ['cluster', 'everything']),
  'Control.getJoinTokens': rule(OPERATORS, ['join', 'everything']),
  'Control.getUnlockKey': rule(OPERATORS, ['join', 'everything']),
  'Control.issueMetricsToken': rule(OPERATORS, ['cluster', 'everything']),
  'Control.getNode': rule(OPERATORS, ['view', 'contents']),
  'Control.listNodes': rule(OPERATORS, ['view', 'contents']),
  'Control.updateNode': rule(OPERATORS, ['nodes', 'contents']),
  'Control.planDrain': rule(OPERATORS, ['view', 'contents']),
  'Control.drainNode': rule(OPERATORS, ['nodes', 'everything']),
  'Control.removeNode': rule(OPERATORS, ['cluster', 'everything']),
  'Control.leaveCluster': rule(MEMBERS, 'nobody'),
  'Control.createService': rule(OPERATORS, ['deploy', 'contents']),
  'Control.getService': rule(OPERATORS, ['view', 'contents']),
  'Control.listServices': rule(OPERATORS, ['view', 'contents']),
  'Control.updateService': rule(OPERATORS, ['deploy', 'service']),
  'Control.decideRollout': rule(OPERATORS, ['deploy', 'service']),
  'Control.pauseUpdate': rule(OPERATORS, ['deploy', 'service']),
  'Control.replaceSlot': rule(OPERATORS, ['deploy', 'service']),
  'Control.restartService': rule(OPERATORS, ['deploy', 'service']),
  'Control.listRevisions': rule(OPERATORS, ['view', 'service']),
  'Control.listRetainedImages': rule(OPERATORS, ['images', 'everything']),
  'Control.pinRevision': rule(OPERATORS, ['deploy', 'service']),
  'Control.runJob': rule(OPERATORS, ['deploy', 'service']),
  'Control.createOneOff': rule(OPERATORS, ['exec', 'service']),
  'Control.startOneOff': rule(OPERATORS, ['exec', 'service']),
  'Control.waitOneOff': rule(OPERATORS, ['exec', 'service']),
  'Control.removeService': rule(OPERATORS, ['deploy', 'service']),
  'Control.getTask': rule(OPERATORS, ['view', 'contents']),
  'Control.listTasks': rule(OPERATORS, ['view', 'contents']),
  'Control.listProblems': rule(OPERATORS, ['view', 'contents']),
  'Control.listAlerts': rule(OPERATORS, ['view', 'contents']),
  'Control.createAlertChannel': rule(OPERATORS, ['cluster', 'everything']),
  'Control.listAlertChannels': rule(OPERATORS, ['cluster', 'everything']),
  'Control.testAlertChannel': rule(OPERATORS, ['cluster', 'everything']),
  'Control.removeAlertChannel': rule(OPERATORS, ['cluster', 'everything']),
  'Control.createAlertSilence': rule(OPERATORS, ['cluster', 'everything']),
  'Control.removeAlertSilence': rule(OPERATORS, ['cluster', 'everything']),
  'Control.linkGit': rule(OPERATORS, ['deploy', 'new link']),
  'Control.listGitLinks': rule(OPERATORS, ['view', 'link']),
  'Control.listGitAttempts': rule(OPERATORS, ['view', 'link']),
  'Control.copyGitRecords': rule(MANAGERS, 'nobody'),
  'Control.cancelGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.getGitLog': rule(OPERATORS, ['logs', 'link']),
  'Control.syncGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.pollGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.pauseGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.resumeGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.unlinkGit': rule(OPERATORS, ['deploy', 'link']),
  'Control.listRoutes': rule(OPERATORS, ['view', 'contents']),
  'Control.explainTask': rule(OPERATORS, ['view', 'task']),
  'Control.rebalance': rule(OPERATORS, ['nodes', 'everything']),
  'Control.createNetwork': rule(OPERATORS, ['deploy', 'contents']),
  'Control.getNetwork': rule(OPERATORS, ['view', 'contents']),
  'Control.listNetworks': rule(OPERATORS, ['view', 'contents']),
  'Control.addSubnets': rule(OPERATORS, ['deploy', 'named network']),
  'Control.renumberIngress': rule(OPERATORS, ['cluster', 'everything']),
  'Control.encryptNetworks': rule(OPERATORS, ['cluster', 'everything']),
  'Control.removeNetwork': rule(OPERATORS, ['deploy', 'network']),
  'Control.checkNetworks': rule(OPERATORS, ['nodes', 'everything']),
  'Control.explainName': rule(OPERATORS, ['view', 'everything']),
  'Control.explainPath': rule(OPERATORS, ['view', 'everything']),
  'Control.createSecret': rule(OPERATORS, ['deploy', 'contents']),
  'Control.getSecret': rule(OPERATORS, ['view', 'contents']),
  'Control.listSecrets': rule(OPERATORS, ['view', 'contents']),
  'Control.updateSecret': rule(OPERATORS, ['deploy', 'secret']),
  'Control.removeSecret': rule(OPERATORS, ['deploy', 'secret']),
  'Control.createConfig': rule(OPERATORS, ['deploy', 'contents']),
  'Control.getConfig': rule(OPERATORS, ['view', 'contents']),
  'Control.listConfigs': rule(OPERATORS, ['view', 'contents']),
  'Control.updateConfig': rule(OPERATORS, ['deploy', 'config']),
  'Control.removeConfig': rule(OPERATORS, ['deploy', 'config']),
  'Control.deployStack': rule(OPERATORS, ['deploy', 'deployed stack']),
  'Control.putBundle': rule(OPERATORS, ['deploy', 'deployed stack']),
  'Control.locatePaths': rule(OPERATORS, ['deploy', 'located stack']),
  'Control.planPromotion': rule(OPERATORS, ['deploy', 'deployed stack']),
  'Control.listStackRevisions': rule(OPERATORS, ['view', 'stack']),
  'Control.getStackSource': rule(OPERATORS, ['view', 'stack']),
  'Control.pinStackRevision': rule(OPERATORS, ['deploy', 'stack']),
  'Control.rollBackStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.cancelRollback': rule(OPERATORS, ['deploy', 'stack']),
  'Control.checkpointStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.listCheckpoints': rule(OPERATORS, ['view', 'stack']),
  'Control.removeCheckpoint': rule(OPERATORS, ['deploy', 'stack']),
  'Control.cloneStack': rule(OPERATORS, ['deploy', 'deployed stack']),
  'Control.listStacks': rule(OPERATORS, ['view', 'contents']),
  'Control.removeStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.restartStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.stopStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.startStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.backupStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.listStackBackups': rule(OPERATORS, ['deploy', 'stack']),
  'Control.restoreStack': rule(OPERATORS, ['deploy', 'stack']),
  'Control.purgeLogs': rule(OPERATORS, ['cluster', 'everything']),
  'Control.createVolume': rule(OPERATORS, ['deploy', 'contents']),
  'Control.listVolumes': rule(OPERATORS, ['view', 'contents']),
  'Control.acceptData': rule(OPERATORS, ['deploy', 'volume or path']),
  'Control.settleVolume': rule(OPERATORS, ['deploy', 'volume']),
  'Control.removeVolume': rule(OPERATORS, ['deploy', 'volume']),
  'Control.moveVolume': rule(OPERATORS, ['deploy', 'volume']),
  'Control.planVolumeMove': rule(OPERATORS, ['deploy', 'volume']),
  'Control.removeBackupDestination': rule(OPERATORS, ['deploy', 'volume']),
  'Control.cancelVolumeBackup': rule(OPERATORS, ['deploy', 'volume']),
  'Control.cancelVolumeMove': rule(OPERATORS, ['deploy', 'volume']),
  'Control.backupVolume': rule(OPERATORS, ['deploy', 'volume or path']),
  'Control.listVolumeBackups': rule(OPERATORS, ['deploy', 'volume or repository']),
  'Control.setVolumeFailover': rule(OPERATORS, ['deploy', 'volume']),
  'Control.failoverVolume': rule(OPERATORS, ['deploy', 'volume']),
  'Control.restoreVolume': rule(OPERATORS, ['deploy', 'contents']),
  'Control.planVolumeRestore': rule(OPERATORS, ['deploy', 'contents']),
  'Control.createBackupTarget': rule(OPERATORS, ['cluster', 'everything']),
  'Control.listBackupTargets': rule(OPERATORS, ['cluster', 'everything']),
  'Control.removeBackupTarget': rule(OPERATORS, ['cluster', 'everything']),
  'Control.listCertificates': rule(OPERATORS, ['view', 'contents']),
  'Control.renewCertificate': rule(OPERATORS, ['deploy', 'contents']),
  'Control.removeCertificate': rule(OPERATORS, ['cluster', 'everything']),
  'Control.prepareSeed': rule(OPERATORS, ['deploy', 'contents']),
  'Control.readSeed': rule(OPERATORS, ['deploy', 'volume']),
  'Control.writeSeed': rule(OPERATORS, ['deploy', 'seeded volume']),
  'Control.createContainer': rule(OPERATORS, ['deploy', 'contents']),
  'Control.getContainer': rule(OPERATORS, ['view', 'contents']),
  'Control.listContainers': rule(OPERATORS, ['view', 'contents']),
  'Control.updateContainer': rule(OPERATORS, ['deploy', 'container']),
  'Control.removeContainer': rule(OPERATORS, ['deploy', 'container']),
  'Control.takePorts': rule(OPERATORS, ['deploy', 'container']),
  'Control.connectContainer': rule(OPERATORS, ['deploy', 'container and network']),
  'Control.disconnectContainer': rule(OPERATORS, ['deploy', 'container and network']),
  'Control.getUsage': rule(OPERATORS, ['view', 'tasks and service']),
  'Control.readAccessLog': rule(OPERATORS, ['logs', 'contents']),
  'Control.getRouteTraffic': rule(OPERATORS, ['view', 'contents']),
  'Control.listEvents': rule(OPERATORS, ['view', 'contents']),
  'Control.watch': rule(OPERATORS, ['view', 'watched service']),
  'Control.getManagerStatus': rule(OPERATORS, ['view', 'contents']),

  'Dispatcher.session': rule(NODES, 'nobody'),
  'Dispatcher.image': rule(NODES, 'nobody'),
  'Dispatcher.stream': rule(NODES, 'nobody'),

  'Engines.call': rule(OPERATORS, 'nobody'),
  'Health.check': rule(MEMBERS, 'anyone'),

  'Local.info': rule(LOCAL, ['view', 'contents']),
  'Local.init': rule(LOCAL, 'nobody'),
  'Local.join': rule(LOCAL, 'nobody'),
  'Local.leave': rule(LOCAL, 'nobody'),
  'Local.unlock': rule(LOCAL, 'nobody'),
  'Local.backup': rule(LOCAL, 'nobody'),
  'Local.restore': rule(LOCAL, 'nobody'),
  'Local.unfence': rule(LOCAL, 'nobody'),
  'Local.recover': rule(LOCAL, 'nobody'),

  'Logs.subscribe': rule(OPERATORS, ['logs', 'logs']),

  'Raft.join': rule(MANAGERS, 'nobody'),
  'Raft.leave': rule(MANAGERS, 'nobody'),
  'Raft.messages': rule(MANAGERS, 'nobody'),
}

/**
 * The kind of object that an engine request refers to. It is checked in
 * daemon/api/https/docker-targets.ts.
 */
export type RouteTarget =
  | 'managers'
  | 'everything'
  | 'container'
  | 'new container'
  | 'entered container'
  | 'attached container'
  | 'committed container'
  | 'container in the body'
  | 'session'
  | 'containers'
  | 'network'
  | 'events'
  | 'pruned'
  | 'pulled image'
  | 'tagged image'
  | 'pushed image'
  | 'removed image'
  | 'builder'
  | 'classic build'
  | 'buildkit'
  | 'volume'
  | 'volumes'
  | 'bundle'

/**
 * The permission and target that a user needs for a Docker API route. If the target is `managers`,
 * detailed authorization is left to the manager methods that the route calls.
 */
export type RouteRule = readonly [Permission, RouteTarget] | 'anyone' | 'nobody'

export const ROUTES: Readonly<Record<string, RouteRule>> = {
  'GET /_ping': 'anyone',
  'HEAD /_ping': 'anyone',
  'GET /version': 'anyone',
  'GET /info': ['view', 'managers'],
  'GET /events': ['view', 'events'],
  'GET /system/df': ['view', 'everything'],
  'POST /auth': ['deploy', 'managers'],

  'GET /swarm': ['join', 'managers'],
  'GET /swarm/unlockkey': ['join', 'managers'],
  'POST /swarm/update': ['cluster', 'managers'],
  'POST /swarm/init': 'nobody',
  'POST /swarm/join': 'nobody',
  'POST /swarm/leave': 'nobody',
  'POST /swarm/unlock': 'nobody',

  'GET /nodes': ['view', 'managers'],
  'GET /nodes/{id}': ['view', 'managers'],
  'POST /nodes/{id}/update': ['nodes', 'managers'],
  'DELETE /nodes/{id}': ['cluster', 'managers'],

  'GET /services': ['view', 'managers'],
  'GET /services/{id}': ['view', 'managers'],
  'POST /services/create': ['deploy', 'managers'],
  'POST /services/{id}/update': ['deploy', 'managers'],
  'DELETE /services/{id}': ['deploy', 'managers'],
  'GET /services/{id}/logs': ['logs', 'managers'],
  'GET /tasks': ['view', 'managers'],
  'GET /tasks/{id}': ['view', 'managers'],
  'GET /tasks/{id}/logs': ['logs', 'managers'],

  'GET /secrets': ['view', 'managers'],
  'GET /secrets/{id}': ['view', 'managers'],
  'POST /secrets/create': ['deploy', 'managers'],
  'POST /secrets/{id}/update': ['deploy', 'managers'],
  'DELETE /secrets/{id}': ['deploy', 'managers'],
  'GET /configs': ['view', 'managers'],
  'GET /configs/{id}': ['view', 'managers'],
  'POST /configs/create': ['deploy', 'managers'],
  'POST /configs/{id}/update': ['deploy', 'managers'],
  'DELETE /configs/{id}': ['deploy', 'managers'],
  // Small project files are configs, whose content requires the same permission.
  'GET /_skein/bundles/{id+}': ['secrets', 'bundle'],

  'GET /networks': ['view', 'managers'],
  'GET /networks/{id}': ['view', 'network'],
  'POST /networks/create': ['deploy', 'managers'],
  'POST /networks/prune': ['deploy', 'managers'],
  'DELETE /networks/{id}': ['deploy', 'managers'],
  'POST /networks/{id}/connect': ['deploy', 'container in the body'],
  'POST /networks/{id}/disconnect': ['deploy', 'container in the body'],
  'POST /networks/bridge/connect': ['deploy', 'container in the body'],
  'POST /networks/bridge/disconnect': ['deploy', 'container in the body'],
  'POST /networks/host/connect': ['host', 'container in the body'],
  'POST /networks/host/disconnect': ['deploy', 'container in the body'],
  'POST /networks/none/connect': ['deploy', 'container in the body'],
  'POST /networks/none/disconnect': ['deploy', 'container in the body'],

  'GET /containers/json': ['view', 'containers'],
  'POST /containers/create': ['deploy', 'new container'],
  'POST /containers/prune': ['deploy', 'pruned'],
  'GET /containers/{id+}/json': ['view', 'container'],
  'GET /containers/{id+}/changes': ['view', 'container'],
  'GET /containers/{id+}/stats': ['view', 'container'],
  'POST /containers/{id+}/wait': ['view', 'container'],
  'GET /containers/{id+}/logs': ['logs', 'container'],
  'POST /containers/{id+}/kill': ['deploy', 'container'],
  'POST /containers/{id+}/pause': ['deploy', 'container'],
  'POST /containers/{id+}/unpause': ['deploy', 'container'],
  'POST /containers/{id+}/stop': ['deploy', 'container'],
  'POST /containers/{id+}/start': ['deploy', 'container'],
  'POST /containers/{id+}/restart': ['deploy', 'container'],
  'POST /containers/{id+}/rename': ['deploy', 'container'],
  'POST /containers/{id+}/update': ['deploy', 'container'],
  'DELETE /containers/{id+}': ['deploy', 'container'],
  'POST /containers/{id+}/resize': ['exec', 'container'],
  // Requires `exec`, because ps can print a process's environment.
  'GET /containers/{id+}/top': ['exec', 'container'],
  'POST /containers/{id+}/attach': ['exec', 'attached container'],
  'GET /containers/{id+}/attach/ws': ['exec', 'attached container'],
  'POST /containers/{id+}/exec': ['exec', 'entered container'],
  'GET /containers/{id+}/archive': ['exec', 'entered container'],
  'HEAD /containers/{id+}/archive': ['exec', 'entered container'],
  'PUT /containers/{id+}/archive': ['exec', 'entered container'],
  'GET /containers/{id+}/export': ['exec', 'entered container'],
  'POST /_skein/containers/{id+}/port-forward': ['exec', 'entered container'],
  'GET /exec/{id}/json': ['exec', 'session'],
  'POST /exec/{id}/start': ['exec', 'session'],
  'POST /exec/{id}/resize': ['exec', 'session'],
  // Requires the `images` permission, because the committed image could replace one that other
  // users depend on.
  'POST /commit': ['images', 'committed container'],

  'GET /images/json': ['view', 'managers'],
  'GET /images/search': ['deploy', 'managers'],
  'GET /images/get': ['images', 'everything'],
  'GET /images/{id+}/get': ['images', 'everything'],
  'GET /images/{id+}/history': ['view', 'managers'],
  'GET /images/{id+}/json': ['view', 'managers'],
  'POST /images/create': ['deploy', 'pulled image'],
  'POST /images/load': ['images', 'everything'],
  'POST /images/prune': ['images', 'everything'],
  'GET /_skein/images/unused': ['images', 'everything'],
  // If the image name belongs to a stack, the `deploy` permission on that stack is accepted in
  // place of the `images` permission.
  'POST /images/{id+}/push': ['images', 'pushed image'],
  'POST /images/{id+}/tag': ['images', 'tagged image'],
  'POST /_skein/images/{id+}/push': ['images', 'everything'],
  'DELETE /images/{id+}': ['images', 'removed image'],
  'GET /distribution/{id+}/json': ['deploy', 'managers'],
  'POST /build': ['images', 'classic build'],
  'POST /build/cancel': ['images', 'builder'],
  'POST /build/prune': ['images', 'everything'],
  'POST /session': ['images', 'builder'],
  'POST /grpc': ['images', 'buildkit'],

  'GET /volumes': ['view', 'volumes'],
  'GET /volumes/{id+}': ['view', 'volume'],
  'POST /volumes/create': ['deploy', 'managers'],
  'POST /volumes/prune': ['deploy', 'pruned'],
  'DELETE /volumes/{id+}': ['deploy', 'volume'],

  'GET /plugins': ['view', 'managers'],
  'GET /plugins/{id+}/json': ['view', 'managers'],
  // Requests to any other route under these paths just return an error that explains why the route
  // is unsupported.
  '* /containers/{rest+}': 'nobody',
  '* /exec/{rest+}': 'nobody',
  '* /images/{rest+}': 'nobody',
  '* /volumes/{rest+}': 'nobody',
  '* /plugins/{rest+}': 'nobody',
  '* /checkpoints/{rest+}': 'nobody',
}

/** Returns the rule for a route, or `nobody` if the route has no entry. */
export function routeRuleOf({
  method,
  path,
}: {
  readonly method: string
  readonly path: string
}): RouteRule {
  return ROUTES[`${method} ${path}`] ?? ROUTES[`* ${path}`] ?? 'nobody'
}
