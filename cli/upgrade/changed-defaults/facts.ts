// Reads what the table needs from the cluster. The managers run the previous release, so only that
// release's methods and fields are used.
import pLimit from 'p-limit'
import { make } from '../../../proto/codec.ts'
import {
  type BackupTarget,
  CredentialKind,
  type GitLink,
  type Grant,
  type Network,
  type Node,
  type Service,
  type ServiceSpec,
  type Stack,
  type StandaloneContainer,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { hasCode, messageOf } from '../../../runtime/errors.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { standaloneOptions } from '../../../services/compose/source/standalone.ts'
import type { Stack as ParsedStack } from '../../../services/compose/stack.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import { projectOfService } from '../../../services/project/compose-project.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import type { HostFacts } from './hosts.ts'

const REQUESTS_MAX = 8

export interface UpgradeFacts extends ClusterFacts {
  readonly nodes: readonly Node[]
  readonly hosts: readonly HostFacts[]
}

interface ClusterFacts {
  readonly services: readonly DeployedService[]
  readonly containers: readonly StandaloneContainer[]
  readonly networks: readonly Network[]
  readonly volumes: readonly Volume[]
  readonly stacks: readonly DeployedStack[]
  readonly links: readonly GitLink[]
  readonly targets: readonly BackupTarget[]
  readonly tokens: readonly TokenFacts[]
  /** What could not be read, each with the reason. Its list above is empty. */
  readonly unread: readonly string[]
}

/** A stack that Skein deployed from a Compose file. */
export interface DeployedStack extends Stack {
  /** Its file as this release reads it. Unset if the file is not stored, or is rejected. */
  readonly file?: ParsedStack
  /** This release's errors about the file. */
  readonly errors?: readonly string[]
}

export interface DeployedService extends Service {
  readonly spec: ServiceSpec
  readonly stack: DeployedStack | undefined
  /** The spec in `stack.file`. */
  readonly declared: ServiceSpec | undefined
}

/** A token or client certificate that is valid. */
export interface TokenFacts {
  readonly name: string
  readonly grants: readonly Grant[]
}

export async function readCluster(context: CommandContext, api: Api): Promise<ClusterFacts> {
  const { control } = api
  const unread: string[] = []
  const read = async <T>(
    what: string,
    list: () => Promise<readonly T[]>,
  ): Promise<readonly T[]> => {
    try {
      return await list()
    } catch (error) {
      context.interrupt.throwIfAborted()
      unread.push(`The ${what}: ${messageOf(error)}`)
      return []
    }
  }
  const stacks = await read('stacks', () => readStacks(api))
  const links = await read('Git links', async () =>
    (await control.listGitLinks({})).links.flatMap(({ link }) => link ?? []),
  )
  return {
    stacks,
    links,
    services: await read('services', () => readServices(api, stacks)),
    containers: await read('containers', async () => (await control.listContainers({})).containers),
    networks: await read('networks', async () => (await control.listNetworks({})).networks),
    volumes: await read('volumes', async () => (await control.listVolumes({})).volumes),
    targets: await read(
      'backup targets',
      async () => (await control.listBackupTargets({})).targets,
    ),
    tokens: await read('tokens', () => readTokens(api, links, context.clock.now())),
    unread,
  }
}

async function readStacks({ control }: Api): Promise<readonly DeployedStack[]> {
  const { stacks } = await control.listStacks({})
  // A stack without an ID is only a label on the objects of another client.
  const deployed = stacks.flatMap(({ stack }) => (stack?.id && !stack.removing ? stack : []))
  return pLimit(REQUESTS_MAX).map(deployed, async stack => {
    const name = nameOf(stack)
    const { text = '', variables = '' } =
      (await control.getStackSource({ name })).source?.content ?? {}
    if (text === '' || text === HIDDEN) return stack
    try {
      const options = standaloneOptions({ name, variables }, content => content.name)
      return { ...stack, file: parseCompose(text, options) }
    } catch (error) {
      if (!hasCode(error, 'InvalidArgument')) throw error
      return { ...stack, errors: messageOf(error).split('\n') }
    }
  })
}

/** Omits the jobs that Skein creates for hooks and one-off commands. */
async function readServices(
  { control }: Api,
  stacks: readonly DeployedStack[],
): Promise<readonly DeployedService[]> {
  const { services } = await control.listServices({})
  return services.flatMap(service => {
    const { spec, oneOff, rollout } = service
    if (!spec || oneOff || rollout?.hookOf) return []
    const stack = stacks.find(each => nameOf(each) === projectOfService(service))
    const declared = stack?.file?.services
      .values()
      .find(each => each.annotations?.name === specName(spec))
    return { ...service, spec, stack, declared: declared && make(v1.ServiceSpec, declared) }
  })
}

/** Omits the tokens with which Git links deploy. */
async function readTokens(
  { access }: Api,
  links: readonly GitLink[],
  nowMs: number,
): Promise<readonly TokenFacts[]> {
  const { credentials } = await access.listCredentials({})
  const { users } = await access.listUsers({})
  const { roles } = await access.listRoles({})
  const byId = new Map(credentials.map(each => [each.id, each]))
  return credentials.flatMap(credential => {
    const { kind, expiresAtMs = 0 } = credential.spec ?? {}
    if (kind !== CredentialKind.TOKEN && kind !== CredentialKind.CERTIFICATE) return []
    if (expiresAtMs !== 0 && expiresAtMs <= nowMs) return []
    // A credential has the permissions of the one that created it.
    let root = credential
    for (let parent; (parent = byId.get(root.parentId));) root = parent
    if (links.some(({ credentialId }) => credentialId === root.id)) return []
    const holder = users.find(({ id }) => id === root.spec?.userId) ?? root
    const held = roles.filter(role => holder.spec?.roles.includes(nameOf(role)))
    const noun = kind === CredentialKind.TOKEN ? 'token' : 'certificate'
    return { name: `${noun} ${nameOf(credential)}`, grants: held.flatMap(({ spec }) => spec ?? []) }
  })
}
