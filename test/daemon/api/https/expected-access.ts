// The permission that each method and route requires, transcribed from docs/operations/access.md.
// This file must not import the permission tables that it is used to check.

export const EXPECTED_PERMISSIONS = [
  'view',
  'logs',
  'deploy',
  'exec',
  'secrets',
  'host',
  'images',
  'nodes',
  'join',
  'cluster',
  'people',
] as const
export type ExpectedPermission = (typeof EXPECTED_PERMISSIONS)[number]

/**
 * `anyone` means every logged-in user. `nobody` means that no user is allowed, regardless of role.
 */
export type Requirement = ExpectedPermission | 'anyone' | 'nobody'

export const ROLES: Readonly<Record<string, readonly ExpectedPermission[]>> = {
  viewer: ['view', 'logs'],
  deployer: ['view', 'logs', 'deploy'],
  operator: ['view', 'logs', 'deploy', 'exec', 'secrets', 'images', 'nodes'],
  admin: EXPECTED_PERMISSIONS,
}

/** Maps each entry to its requirement. Entries are separated by commas or newlines. */
function byEntry(lists: Partial<Record<Requirement, string>>): ReadonlyMap<string, Requirement> {
  const requirements = new Map<string, Requirement>()
  for (const [requirement, list] of Object.entries(lists))
    for (const entry of list.trim().split(/\s*[,\n]\s*/)) {
      if (requirements.has(entry)) throw new Error(`${entry} is listed twice`)
      requirements.set(entry, requirement as Requirement)
    }
  return requirements
}

export const METHOD_ACCESS = byEntry({
  anyone: `
    Access.whoAmI, Access.changePassword, CA.getRootCertificate, Health.check
    Access.listCredentials, Access.createCredential, Access.removeCredential`,
  view: `
    Local.info, Control.getCluster, Control.getManagerStatus, Control.getNode, Control.listNodes
    Control.getService, Control.listServices, Control.listRevisions, Control.listRoutes
    Control.getTask, Control.listTasks, Control.explainTask, Control.planDrain, Control.getUsage
    Control.getRouteTraffic, Control.listProblems, Control.listAlerts, Control.listGitLinks
    Control.getNetwork, Control.listNetworks, Control.explainName, Control.explainPath
    Control.getSecret, Control.listSecrets, Control.getConfig, Control.listConfigs
    Control.listCertificates, Control.listGitAttempts
    Control.listStacks, Control.listStackRevisions, Control.getStackSource, Control.listVolumes
    Control.listCheckpoints
    Control.getContainer, Control.listContainers, Control.listEvents, Control.watch`,
  exec: 'Control.createOneOff, Control.startOneOff, Control.waitOneOff',
  logs: 'Logs.subscribe, Control.readAccessLog, Control.getGitLog',
  deploy: `
    Control.createService, Control.updateService, Control.removeService, Control.runJob
    Control.decideRollout, Control.pauseUpdate, Control.pinRevision
    Control.locatePaths, Control.planPromotion, Control.putBundle, Control.renewCertificate
    Control.deployStack, Control.rollBackStack, Control.pinStackRevision, Control.removeStack
    Control.restartService, Control.restartStack, Control.stopStack, Control.startStack
    Control.checkpointStack, Control.removeCheckpoint, Control.cancelRollback
    Control.backupStack, Control.listStackBackups, Control.restoreStack, Control.cloneStack
    Control.createContainer, Control.updateContainer, Control.removeContainer, Control.takePorts
    Control.connectContainer, Control.disconnectContainer
    Control.createNetwork, Control.addSubnets, Control.removeNetwork
    Control.linkGit, Control.syncGit, Control.pollGit, Control.pauseGit, Control.resumeGit
    Control.unlinkGit, Control.cancelGit
    Control.acceptData, Control.replaceSlot
    Control.createVolume, Control.settleVolume, Control.removeVolume, Control.moveVolume
    Control.cancelVolumeBackup
    Control.removeBackupDestination
    Control.cancelVolumeMove, Control.backupVolume, Control.listVolumeBackups, Control.restoreVolume,
    Control.planVolumeMove, Control.planVolumeRestore,
    Control.setVolumeFailover, Control.failoverVolume
    Control.prepareSeed, Control.readSeed, Control.writeSeed
    Control.createSecret, Control.updateSecret, Control.removeSecret
    Control.createConfig, Control.updateConfig, Control.removeConfig`,
  images: 'Control.listRetainedImages',
  nodes: 'Control.updateNode, Control.drainNode, Control.rebalance, Control.checkNetworks',
  join: 'Control.getJoinTokens, Control.getUnlockKey',
  cluster: `
    Control.renumberIngress, Control.encryptNetworks
    Control.updateCluster, Control.backupCluster, Control.finishUpgrade, Control.removeNode
    Control.createBackupTarget, Control.listBackupTargets, Control.removeBackupTarget
    Control.createAlertChannel, Control.listAlertChannels, Control.testAlertChannel
    Control.removeAlertChannel, Control.createAlertSilence, Control.removeAlertSilence
    Control.purgeLogs, Control.issueMetricsToken
    Control.listClusterBackups, Control.removeCertificate`,
  people: `
    Access.listUsers, Access.createUser, Access.updateUser, Access.removeUser
    Access.listRoles, Access.createRole, Access.updateRole, Access.removeRole, Access.listAudit`,
  nobody: `
    Access.openSession, Access.noteUse, CA.issueCertificate, Control.leaveCluster
    Dispatcher.session, Dispatcher.image, Dispatcher.stream, Engines.call
    Local.init, Local.join, Local.leave, Local.unlock, Local.backup, Local.restore, Local.recover,
    Local.unfence, Control.copyGitRecords
    Raft.join, Raft.leave, Raft.messages`,
})

/** Requirements for Docker API routes. `*` matches the HTTP methods that have no specific route. */
export const ROUTE_ACCESS = byEntry({
  anyone: 'GET /_ping, HEAD /_ping, GET /version',
  view: `
    GET /info, GET /events, GET /system/df, GET /nodes, GET /nodes/{id}
    GET /services, GET /services/{id}, GET /tasks, GET /tasks/{id}
    GET /secrets, GET /secrets/{id}, GET /configs, GET /configs/{id}
    GET /networks, GET /networks/{id}, GET /volumes, GET /volumes/{id+}
    GET /containers/json, GET /containers/{id+}/json, GET /containers/{id+}/changes
    GET /containers/{id+}/stats, POST /containers/{id+}/wait
    GET /images/json, GET /images/{id+}/json, GET /images/{id+}/history
    GET /plugins, GET /plugins/{id+}/json`,
  logs: 'GET /services/{id}/logs, GET /tasks/{id}/logs, GET /containers/{id+}/logs',
  deploy: `
    POST /services/create, POST /services/{id}/update, DELETE /services/{id}
    POST /secrets/create, POST /secrets/{id}/update, DELETE /secrets/{id}
    POST /configs/create, POST /configs/{id}/update, DELETE /configs/{id}
    POST /networks/create, POST /networks/prune, DELETE /networks/{id}
    POST /networks/{id}/connect, POST /networks/{id}/disconnect
    POST /networks/bridge/connect, POST /networks/bridge/disconnect
    POST /networks/none/connect, POST /networks/none/disconnect, POST /networks/host/disconnect
    POST /volumes/create, POST /volumes/prune, DELETE /volumes/{id+}
    POST /containers/create, POST /containers/prune, DELETE /containers/{id+}
    POST /containers/{id+}/start, POST /containers/{id+}/stop, POST /containers/{id+}/restart
    POST /containers/{id+}/kill, POST /containers/{id+}/pause, POST /containers/{id+}/unpause
    POST /containers/{id+}/rename, POST /containers/{id+}/update
    POST /auth, POST /images/create, GET /images/search, GET /distribution/{id+}/json`,
  exec: `
    POST /containers/{id+}/exec, POST /exec/{id}/start, POST /exec/{id}/resize, GET /exec/{id}/json
    POST /containers/{id+}/attach, POST /containers/{id+}/resize, GET /containers/{id+}/top
    GET /containers/{id+}/archive, HEAD /containers/{id+}/archive, PUT /containers/{id+}/archive
    GET /containers/{id+}/export, GET /containers/{id+}/attach/ws
    POST /_skein/containers/{id+}/port-forward`,
  secrets: 'GET /_skein/bundles/{id+}',
  host: 'POST /networks/host/connect',
  images: `
    POST /build, POST /build/cancel, POST /build/prune, POST /session, POST /grpc, POST /commit
    POST /images/load, GET /images/get, GET /images/{id+}/get
    POST /images/{id+}/push, POST /_skein/images/{id+}/push, POST /images/{id+}/tag
    DELETE /images/{id+}, POST /images/prune, GET /_skein/images/unused`,
  nodes: 'POST /nodes/{id}/update',
  join: 'GET /swarm, GET /swarm/unlockkey',
  cluster: 'POST /swarm/update, DELETE /nodes/{id}',
  nobody: `
    POST /swarm/init, POST /swarm/join, POST /swarm/leave, POST /swarm/unlock
    * /containers/{rest+}, * /exec/{rest+}, * /images/{rest+}, * /volumes/{rest+}
    * /plugins/{rest+}, * /checkpoints/{rest+}`,
})

/**
 * The permission that each console route requires. A route that forwards API calls is listed under
 * the permission required by the call that the test sends through it.
 */
export const CONSOLE_ACCESS = byEntry({
  anyone: 'GET /, GET /assets/{file}',
  view: `
    GET /api/stream, GET /api/day, GET /api/history/{kind}/{name}, GET /api/stack/{name}
    GET /api/docker/{path+}`,
  logs: 'GET /api/logs, WS /api/logs, GET /api/requests',
  deploy: 'POST /api/stack, POST /api/containers',
  exec: 'WS /api/shell',
  images: 'POST /api/docker/{path+}, DELETE /api/docker/{path+}',
  nodes: 'GET /api/networks/check',
  join: 'POST /api/call/{method+}',
})
