// What an admin has set up before the role `shop` sends its first request.
//
//   shop   the role's stack. It has hidden values, and a service, a container and a volume with
//          host access
//   bank   another stack, whose names and ids the generator uses
//   vault  another stack, whose names the generator never uses: they must never appear
//   crm    a stack that does not exist yet
import { MountType } from '../../../../../proto/index.ts'

/**
 * A marker string embedded in every value that either requires the `secrets` permission or must
 * never leave the managers.
 */
export const HIDDEN_MARK = 'hidden0mark0'
/** A marker string embedded in the labels, images and logs of other stacks. */
export const FOREIGN_MARK = 'foreign0mark'
export const STACK_LABEL = 'com.docker.stack.namespace'
export const REGISTRY = 'registry.example'
export const BIND_OPTIONS = { type: 'none', o: 'bind', device: '/' }
export const REGISTRY_AUTH = Buffer.from(
  JSON.stringify({ username: 'shop', password: HIDDEN_MARK, serveraddress: REGISTRY }),
).toString('base64')
/**
 * Volumes that are backed by a host path. They already exist on the engines, but the managers have
 * not discovered them yet.
 */
export const ENGINE_VOLUMES = ['old_www', 'shop_old']

/** Secret values that parsers reject, by name. An error that quotes one contains the marker. */
export const UNPARSABLE: Readonly<Record<string, Uint8Array>> = {
  latin1: Buffer.from(`${HIDDEN_MARK}\xff`, 'latin1'),
  syntax: Buffer.from(`${HIDDEN_MARK} {{ "[\n`),
  pem: Buffer.from(`-----BEGIN CERTIFICATE-----\n${HIDDEN_MARK}\n-----END CERTIFICATE-----\n`),
}

type Call = (service: 'Access' | 'Control', method: string, request: object) => Promise<unknown>

export const bytes = (text: string): Uint8Array => Buffer.from(text)

export async function setUp(call: Call): Promise<void> {
  const control = (method: string, request: object) => call('Control', method, request)
  for (const stack of ['shop', 'bank', 'vault']) {
    const mark = stack === 'shop' ? 'own' : FOREIGN_MARK
    const named = (name: string) => ({
      annotations: { name: `${stack}_${name}`, labels: { [STACK_LABEL]: stack, mark } },
    })
    const data = bytes(HIDDEN_MARK)
    await control('createVolume', { spec: named('data') })
    await control('createSecret', { spec: { ...named('spare'), data } })
    for (const [name, value] of Object.entries(UNPARSABLE))
      await control('createSecret', { spec: { ...named(`unparsable_${name}`), data: value } })
    await control('createConfig', { spec: { ...named('spare'), data } })
    await control('createNetwork', { spec: { ...named('spare'), attachable: true } })
    const deploy = (version: number) => ({
      name: stack,
      source: { text: `# ${HIDDEN_MARK} ${mark} ${version}`, variables: `KEY=${HIDDEN_MARK}` },
      networks: [{ name: `${stack}_net`, spec: { ...named('net'), attachable: true } }],
      secrets: [{ name: `${stack}_key`, spec: { ...named('key'), data } }],
      configs: [{ name: `${stack}_conf`, spec: { ...named('conf'), data } }],
      services: Object.entries(servicesOf(stack, mark, version)).map(([name, spec]) => ({
        ...named(name),
        ...spec,
      })),
    })
    // Deploy two revisions, so that history and rollback have data to work with.
    await control('deployStack', deploy(1))
    await control('deployStack', deploy(2))
    const container = (name: string, HostConfig: object) => {
      const { labels } = named(name).annotations
      const env = [`PASSWORD=${HIDDEN_MARK}`]
      const body = { Image: `${mark}:1`, Env: env, Labels: labels, HostConfig }
      const task = { container: { image: body.Image, env, labels } }
      const config = bytes(JSON.stringify(body))
      const asked = bytes(JSON.stringify({ Env: env }))
      return { spec: { ...named(name), task, engineConfig: config, asked } }
    }
    await control('createContainer', container('box', {}))
    if (stack !== 'shop') continue
    await control('createContainer', container('rootbox', { Privileged: true }))
    await control('createVolume', { spec: { ...named('host'), options: BIND_OPTIONS } })
    const share = { type: 'cifs', device: '//files/shop', o: `addr=files,password=${HIDDEN_MARK}` }
    await control('createVolume', { spec: { ...named('share'), options: share } })
  }
  for (const stack of ['shop', 'bank']) {
    const target = { name: `${stack}-backups`, repository: `/backups/${stack}`, stacks: [stack] }
    await control('createBackupTarget', { ...target, secret: 'vault_spare' })
  }
  const annotations = { name: 'vault_user' }
  await call('Access', 'createUser', { spec: { annotations, roles: ['admin'] } })
}

function servicesOf(stack: string, mark: string, version: number): Record<string, object> {
  const env = [`PASSWORD=${HIDDEN_MARK}${version}`]
  const service = (container: object, task: object = {}) => ({
    task: { container: { image: `${mark}:${version}`, ...container }, ...task },
    replicated: { replicas: 1 },
  })
  const web = service(
    {
      image: `${REGISTRY}/${mark}:${version}`,
      pull: { registryAuth: REGISTRY_AUTH },
      env,
      postStart: [{ command: ['true'], env }],
      preStop: [{ command: ['true'], env }],
      secrets: [{ secretName: `${stack}_key`, file: { name: 'key' } }],
      configs: [{ configName: `${stack}_conf`, file: { name: '/conf' } }],
      mounts: [{ type: MountType.VOLUME, source: `${stack}_data`, target: '/data' }],
    },
    { networks: [{ target: `${stack}_net` }] },
  )
  if (stack !== 'shop') return { web }
  const volumeOptions = { type: 'cifs', device: '//files/x', o: `password=${HIDDEN_MARK}` }
  const volumeLabels = { [STACK_LABEL]: stack }
  const mounts = [
    { type: MountType.BIND, source: '/var/log', target: '/host' },
    { type: MountType.VOLUME, source: 'shop_files', target: '/files', volumeOptions, volumeLabels },
  ]
  const configs = [{ configName: 'shop_conf', file: { name: '/conf' } }]
  // These settings are identical in both revisions, so that the role under test is allowed to roll
  // the stack back.
  const agent = { image: 'agent:1', privileged: true, env: [`PASSWORD=${HIDDEN_MARK}`] }
  const logDriver = { name: 'splunk', options: { 'splunk-token': HIDDEN_MARK } }
  return {
    web,
    agent: service({ ...agent, mounts, configs }, { logDriver }),
    job: { task: service({}).task, replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } },
  }
}
