import { StatusError, messageOf } from '../../runtime/errors.ts'
import type {
  ContainerSpec,
  Mount,
  NetworkAttachmentSpec,
  Node,
  Task,
  TaskSpec,
} from '../../proto/index.ts'
import type { QuotingOptions } from '../format/parse-error.ts'
import { taskName } from '../task/task.ts'
import { type TemplateBudget, templateBudget } from './budget.ts'
import { TemplateError } from './error.ts'
import { execute } from './evaluate.ts'
import { type TemplateDataShape, usesOnly } from './fields.ts'
import { isTemplate, parseTemplate } from './parser.ts'
import { HOSTNAME_MAX } from '../net/hostname.ts'
import type { TemplateFunction } from './value.ts'

// Expands Swarm's templates in env values, the hostname, mount sources, targets, labels and driver
// options, and in secrets and configs that use the "golang" templating driver. A missing key is an
// error.

/**
 * The steps that templates may take in addition to one step for each of their characters. Managers
 * expand addresses for every slot and specs for every task, so those limits are lower.
 */
const EXTRA_STEPS = { address: 500, task: 20_000, payload: 300_000 } as const

/** Functions available in every task template, in addition to the built-in ones. */
const TASK_FUNCTIONS: Readonly<Record<string, TemplateFunction>> = {
  add: (...numbers) =>
    numbers.reduce((sum: number, n) => {
      if (typeof n !== 'number') throw new Error(`${String(n)} is not a number`)
      return sum + n
    }, 0),
}
const TASK_FUNCTION_NAMES = Object.keys(TASK_FUNCTIONS)
const PAYLOAD_FUNCTION_NAMES = [...TASK_FUNCTION_NAMES, 'env', 'secret', 'config']

/**
 * Values that a secret or config template can look up, by target (secret, config) or by name (env).
 * A lookup returns undefined if there is no such value.
 */
export interface PayloadSources {
  secret(target: string): string | undefined
  config(target: string): string | undefined
}

/** The fields of templateData(). */
const DATA_SHAPE: TemplateDataShape = {
  Service: { ID: {}, Name: {}, Labels: 'any' },
  Node: { ID: {}, Hostname: {}, Platform: { Architecture: {}, OS: {} } },
  Task: { ID: {}, Name: {}, Slot: {} },
}

/** The data passed to a template: Service, Node and Task, with the same fields as in Swarm. */
export function templateData(task: Task, node: Node): unknown {
  const { serviceId, serviceName, serviceLabels } = task.oneOffSource ?? task
  return {
    Service: { ID: serviceId, Name: serviceName, Labels: serviceLabels },
    Node: {
      ID: node.id,
      Hostname: node.description?.hostname ?? '',
      Platform: {
        Architecture: node.description?.platform?.architecture ?? '',
        OS: node.description?.platform?.os ?? '',
      },
    },
    // For global services, Slot is the node's ID, as in Swarm.
    Task: {
      ID: task.id,
      Name: `${taskName(task)}.${task.id}`,
      Slot: task.slot === 0 ? task.nodeId : task.slot,
    },
  }
}

/**
 * Checks that a string is a valid template for a spec field or for the content of a secret or
 * config.
 * @throws StatusError InvalidArgument `template: …`
 */
export function checkTemplate(text: string, kind: 'spec' | 'payload' = 'spec'): void {
  if (isTemplate(text))
    parseTemplate(text, {
      name: 'expansion',
      functions: kind === 'spec' ? TASK_FUNCTION_NAMES : PAYLOAD_FUNCTION_NAMES,
    })
}

/** Whether the string is a valid spec template that uses only the fields of templateData(). */
export function isExpandable(text: string): boolean {
  if (!isTemplate(text)) return true
  try {
    return usesOnly(parseTemplate(text, { functions: TASK_FUNCTION_NAMES }), DATA_SHAPE)
  } catch {
    return false
  }
}

/**
 * Expands every template in the task's spec for `node`.
 * @throws StatusError InvalidArgument that identifies the field; the task must then be rejected
 */
export function expandTask(task: Task, node: Node): TaskSpec {
  assertSpec(task)
  const data = templateData(task, node)
  const container = task.spec.container
  return container === null
    ? task.spec
    : { ...task.spec, container: expandContainer(container, data) }
}

/**
 * Like expandTask(), for mounts only. A template that fails is left as written, and does not affect
 * the others: it may fail only for this node, and the agent reports it otherwise.
 */
export function expandKnownMounts(
  mounts: readonly Mount[],
  task: Task,
  node: Node,
): readonly Mount[] {
  const [data, budget] = [templateData(task, node), templateBudget(EXTRA_STEPS.task)]
  const value = (field: string, text: string): string => {
    try {
      return run(field, text, data, TASK_FUNCTIONS, budget)
    } catch {
      return text
    }
  }
  return mounts.map(mount => expandMount(mount, value))
}

/**
 * Expands the templates in the data of a secret or config. Other secrets and configs that it
 * includes are inserted verbatim. Errors become the task's status, so once the template has looked
 * up a value, they give only a position, even with `quotesInput`.
 * @throws StatusError InvalidArgument that includes `name`; the task must then be rejected
 */
export function expandPayload(
  name: string,
  text: string,
  task: Task,
  node: Node,
  sources: PayloadSources,
  { quotesInput = false }: QuotingOptions = {},
): string {
  assertSpec(task)
  const env = new Map<string, string>()
  for (const entry of expandTask(task, node).container?.env ?? []) {
    const at = entry.indexOf('=')
    if (at !== -1) env.set(entry.slice(0, at), entry.slice(at + 1))
  }
  let mayQuote = quotesInput
  let problem = 'invalid template'
  const found = (kind: string, key: unknown, value: string | undefined): string => {
    if (value === undefined) {
      problem = `${kind} target not found`
      throw new Error(`${kind} target ${String(key)} not found`)
    }
    mayQuote = false
    return value
  }
  const functions = {
    ...TASK_FUNCTIONS,
    env: (key: unknown) => found('env', key, env.get(String(key)) ?? ''),
    secret: (key: unknown) => found('secret', key, sources.secret(String(key))),
    config: (key: unknown) => found('config', key, sources.config(String(key))),
  }
  const budget = templateBudget(EXTRA_STEPS.payload)
  try {
    return run(name, text, templateData(task, node), functions, budget)
  } catch (error) {
    if (mayQuote) throw error
    const { cause } = error as Error
    const place = cause instanceof TemplateError ? `template: ${cause.place}: ` : ''
    if (budget.spent > budget.limit) problem = 'execution exceeded the step limit'
    throw new StatusError(
      'InvalidArgument',
      `expanding ${name} failed: ${place}${problem} (details are omitted, because they could contain a secret)`,
    )
  }
}

/**
 * Returns a slot's static IP address: either `addresses[slot - 1]` or the expansion of a single
 * template such as `172.38.0.1{{.Task.Slot}}`. Returns undefined if the allocator chooses the
 * address.
 * @throws StatusError InvalidArgument if the template fails
 */
export function addressFor(
  attachment: Pick<NetworkAttachmentSpec, 'addresses'>,
  slot: number,
): string | undefined {
  if (slot < 1) return undefined
  const [first] = attachment.addresses
  if (first !== undefined && isTemplate(first))
    return run(
      'addresses',
      first,
      { Task: { Slot: slot } },
      TASK_FUNCTIONS,
      templateBudget(EXTRA_STEPS.address),
    )
  const address = attachment.addresses[slot - 1]
  return address === '' ? undefined : address
}

/** Like addressFor(), for the slot's static IPv6 address. */
export function ipv6AddressFor(
  { ipv6Addresses: addresses }: Pick<NetworkAttachmentSpec, 'ipv6Addresses'>,
  slot: number,
): string | undefined {
  return addressFor({ addresses }, slot)
}

/** Whether the network attachment specifies any static IPv4 or IPv6 addresses. */
export function hasStaticAddresses({
  addresses,
  ipv6Addresses,
}: Pick<NetworkAttachmentSpec, 'addresses' | 'ipv6Addresses'>): boolean {
  return addresses.length > 0 || ipv6Addresses.length > 0
}

function assertSpec(task: Task): asserts task is Task & { readonly spec: TaskSpec } {
  if (task.spec === null) throw new StatusError('InvalidArgument', `task ${task.id} has no spec`)
}

function expandContainer(container: ContainerSpec, data: unknown): ContainerSpec {
  const budget = templateBudget(EXTRA_STEPS.task)
  const value = (field: string, text: string): string =>
    run(field, text, data, TASK_FUNCTIONS, budget)
  const hostname = value('hostname', container.hostname)
  if (hostname.length > HOSTNAME_MAX)
    throw new StatusError(
      'InvalidArgument',
      `host name "${hostname}" is too long: ${hostname.length} characters (the kernel allows ${HOSTNAME_MAX})`,
    )
  return {
    ...container,
    hostname,
    env: container.env.map(entry => {
      const at = entry.indexOf('=')
      if (at === -1) return entry
      const key = entry.slice(0, at)
      return `${key}=${value(`env ${key}`, entry.slice(at + 1))}`
    }),
    mounts: container.mounts.map(mount => expandMount(mount, value)),
  }
}

function expandMount(mount: Mount, value: (field: string, text: string) => string): Mount {
  const place = `mount ${mount.target}`
  const values = (map: Readonly<Record<string, string>>): Readonly<Record<string, string>> =>
    Object.fromEntries(
      Object.entries(map).map(([key, text]) => [key, value(`${place} ${key}`, text)]),
    )
  return {
    ...mount,
    source: value(`${place} source`, mount.source),
    target: value(`${place} target`, mount.target),
    volumeLabels: values(mount.volumeLabels),
    volumeOptions: values(mount.volumeOptions),
  }
}

function run(
  field: string,
  text: string,
  data: unknown,
  functions: Readonly<Record<string, TemplateFunction>>,
  budget: TemplateBudget,
): string {
  if (!isTemplate(text)) return text
  budget.limit += text.length
  try {
    const template = parseTemplate(text, { name: 'expansion', functions: Object.keys(functions) })
    return execute(template, data, { functions, budget, missingKey: 'error' })
  } catch (error) {
    throw new StatusError('InvalidArgument', `expanding ${field} failed: ${messageOf(error)}`, {
      cause: error,
    })
  }
}
