// Valid example content for each message, keyed by the message's name in the protobuf descriptors
// or Docker's schemas. The generator starts from these examples and changes a few fields. A message
// without an entry starts empty.
import { MountType } from '../../../../../proto/index.ts'
import { BIND_OPTIONS, bytes, STACK_LABEL } from './scene.ts'
import type { Untyped } from './shapes.ts'

export type Json = Record<string, Untyped>

/** @param name an unused name in the role's stack */
export function examples(name: string): Readonly<Record<string, Json>> {
  const labels = { [STACK_LABEL]: 'shop' }
  const annotations = { name, labels }
  const task = { container: { image: 'own:1' } }
  const service = { annotations, task, replicated: { replicas: 1 } }
  const payload = { annotations, data: bytes('data') }
  const stack = { name: 'shop', services: [service] }
  const named = { Name: name, Labels: labels }
  const file = { Name: 'file', UID: '0', GID: '0', Mode: 0o444 }
  const engineConfig = bytes(JSON.stringify({ Image: 'own:1' }))
  return {
    CreateServiceRequest: { spec: service },
    CreateOneOffRequest: { command: ['true'] },
    CreateNetworkRequest: { spec: { annotations } },
    CreateSecretRequest: { spec: payload },
    CreateConfigRequest: { spec: payload },
    CreateVolumeRequest: { spec: { annotations } },
    CreateContainerRequest: { spec: { annotations, task, engineConfig } },
    CreateUserRequest: { spec: { annotations, roles: ['shop'] } },
    CreateRoleRequest: { spec: { annotations, rights: ['view'], stacks: ['shop'] } },
    UpdateRoleRequest: { spec: { rights: ['view'], stacks: ['shop'] } },
    CreateCredentialRequest: { spec: { annotations, roles: ['shop'] } },
    DeployStackRequest: stack,
    LinkGitRequest: {
      spec: { annotations: { name: 'shop' }, url: 'https://git.test/shop.git', roles: ['shop'] },
    },
    LocatePathsRequest: { stack },
    PlanPromotionRequest: { ...stack, imagesFrom: 'bank' },
    PutBundleRequest: { name: 'shop', index: bytes('x'.repeat(32)) },
    RollBackStackRequest: { revision: 1 },
    PinRevisionRequest: { number: 1 },
    PinStackRevisionRequest: { number: 1 },
    PrepareSeedRequest: { spec: { annotations }, nodeId: 'n1' },
    ReadSeedRequest: { stepId: '1', list: {} },
    WriteSeedRequest: { stepId: '1', apply: {} },
    BackupVolumeRequest: { settings: { repository: 'shop-backups' } },
    RestoreVolumeRequest: { name, repository: 'shop-backups/shop', node: 'n1' },
    BackupStackRequest: { settings: { repository: 'shop-backups', everyMs: 3_600_000 } },
    MoveVolumeRequest: { toNode: 'n2' },
    SettleVolumeRequest: { nodeId: 'n1' },
    AddSubnetsRequest: { network: 'shop_net', subnets: [{ subnet: '10.99.0.0/24' }] },
    ConnectContainerRequest: { network: { target: 'shop_net' } },
    DisconnectContainerRequest: { network: 'shop_net' },
    LogsRequest: { targets: ['shop_web'], query: { stdout: true, tail: -1 } },
    DeclaredNetwork: { name, spec: { annotations } },
    DeclaredSecret: { name, spec: payload },
    DeclaredConfig: { name, spec: payload },
    Mount: { type: MountType.VOLUME, source: name, target: '/mount', volumeLabels: labels },
    Hook: { command: ['true'] },
    RolloutHook: { command: ['true'] },
    Dependency: { service: 'shop_job', optional: true },
    Canary: { tasks: 1 },
    Device: { pathOnHost: '/dev/sda', pathInContainer: '/dev/sda', permissions: 'r' },
    DeviceRequest: { count: 1, capabilities: ['gpu'] },
    SecretReference: { secretName: 'shop_key', file: { name: 'file' } },
    ConfigReference: { configName: 'shop_conf', file: { name: '/file' } },
    NetworkAttachmentSpec: { target: 'shop_net' },
    WebRoute: { host: `${name.replace('_', '-')}.shop.test`, port: 80 },
    Port: { target: 80 },
    Ulimit: { name: 'nofile', soft: 1, hard: 1 },
    SeedEntry: { path: bytes('file') },
    HostFile: { path: '/etc/file' },

    'docker ContainerCreateOptions': { Image: 'own:1', Labels: labels },
    'docker ServiceSpec': { ...named, TaskTemplate: { ContainerSpec: { Image: 'own:1' } } },
    'docker SecretSpec': { ...named, Data: 'ZGF0YQ==' },
    'docker ConfigSpec': { ...named, Data: 'ZGF0YQ==' },
    'docker NetworkCreateOptions': { ...named, Driver: 'overlay' },
    'docker VolumeCreateOptions': named,
    'docker NetworkConnectOptions': { Container: 'shop_box' },
    'docker NetworkDisconnect': { Container: 'shop_box' },
    'docker ExecCreateOptions': { Cmd: ['true'] },
    'docker MountSettings': {
      Type: 'volume',
      Source: name,
      Target: '/mount',
      VolumeOptions: { Labels: labels },
    },
    'docker MountSettings.VolumeOptions.DriverConfig': { Options: BIND_OPTIONS },
    'docker SecretReference': {
      SecretID: '<id secret shop_key>',
      SecretName: 'shop_key',
      File: file,
    },
    'docker ConfigReference': {
      ConfigID: '<id config shop_conf>',
      ConfigName: 'shop_conf',
      File: file,
    },
    'docker NetworkAttachmentConfig': { Target: 'shop_net' },
    'docker NameQuery': { name },
    'docker ImageCreateQuery': { fromImage: 'shop_app', tag: '1', repo: 'bank_app' },
    'docker ImageTagQuery': { repo: 'shop_app', container: 'shop_box' },
    'docker ImageBuildOptions': { t: 'shop_app' },
    'docker ContainerLogsOptions': { stdout: true },
  }
}
