// Generates requests. Each one starts as a valid request for its operation. The generator then
// changes one planned field and sometimes a few random fields.
import type { ReadTx } from '../../../../../manager/state/store/types.ts'
import { randomBelow, type Random } from '../../../../../runtime/random.ts'
import { containerName } from '../../../../../services/task/task.ts'
import type { TestCluster } from './cluster.ts'
import { containerId, execId } from './engine.ts'
import { examples, type Json } from './examples.ts'
import { FUTURE_FIELD } from './host-reach.ts'
import type { Operation } from './operations.ts'
import { fieldName, messageIn, type Path, pathsOf, type Untyped } from './shapes.ts'
import { valuesOf } from './values.ts'

/** A test case: an operation, optionally with one field set to a different value. */
export interface Case {
  readonly operation: Operation
  readonly change?: Change
}

interface Change {
  readonly path: Path
  readonly value: unknown
  readonly write?: Write
}

type Write = (object: Json, field: string, value: unknown) => void

/** Engines match keys case-insensitively, and accept fields that no schema lists yet. */
const SPELLINGS: readonly Write[] = [
  (object, field, value) => Object.assign(object, { [field]: value, [field.toLowerCase()]: null }),
  (object, field, value) => Object.assign(object, { [field.toLowerCase()]: value }),
]
const addUnknownField: Write = (object, _, value) => void (object[FUTURE_FIELD] = value)

export function casesOf(operation: Operation): readonly Case[] {
  const { request, target } = operation
  const changes = pathsOf(request).flatMap(path => {
    const { parent, field } = path.at(-1)!
    const isTarget = path.length === 1 && field === target?.field
    const values = isTarget ? target.values : valuesOf(fieldName(path), parent.fields[field]!)
    const reachesEngine =
      path[0]?.field === 'body' && /containers|exec|connect/.test(operation.name)
    const plain = values.map(value => ({ path, value }))
    if (!reachesEngine) return plain
    const spelled = plain.flatMap(change => SPELLINGS.map(write => ({ ...change, write })))
    return [...plain, ...spelled, { path, value: true, write: addUnknownField }]
  })
  return [{ operation }, ...changes.map(change => ({ operation, change }))]
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const keyed = items.map(item => ({ item, key: random.next() }))
  return keyed.toSorted((a, b) => a.key - b.key).map(({ item }) => item)
}

export class Generator {
  readonly #cluster: TestCluster
  readonly #random: Random
  #count = 0

  constructor(cluster: TestCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  /**
   * @param others the cases from which additional changes are drawn, or an empty list for no
   * additional changes
   */
  async request({ operation, change }: Case, others: readonly Case[]): Promise<Json> {
    const { request: shape, target, isDocker } = operation
    const isVaried = others.length > 0
    const known = examples(`shop_n${this.#count++}`)
    const example = (name: string): Json =>
      structuredClone(known[isDocker ? `docker ${name}` : name] ?? {})
    const request = example(shape.name)
    for (const part of isDocker ? ['query', 'body'] : []) {
      const message = shape.fields[part] && messageIn(shape.fields[part])
      if (message) request[part] = example(message.name)
    }
    if (target) {
      const own = target.values.filter(value => /shop|dev|n1/.test(value))
      const isPlanned = change?.path[0]?.field === target.field
      const id = isPlanned ? change.value : isVaried ? this.#pick(own) : own[0]
      request[target.field] = this.#resolved(id)
      const current = await operation.current?.(this.#cluster, request[target.field])
      Object.assign(request, JSON.parse(JSON.stringify(current ?? {}, withoutBytes)))
    }
    if (shape.name === 'DeployStackRequest' && isVaried && this.#chance(0.6))
      await this.#redeploy(request)
    const extra = isVaried ? randomBelow(this.#random, 3) : 0
    const changes = [...Array.from({ length: extra }, () => this.#pick(others).change), change]
    for (const each of changes) if (each) apply(request, each, example)
    if (shape.name === 'DeployStackRequest') this.#useDeclared(request)
    // Rollout hooks run only when an update creates a new revision of the task spec.
    if (request['spec']?.rollout && request['spec'].task)
      request['spec'].task.forceUpdate = this.#count
    return this.#resolved(request)
  }

  /**
   * Imitates the console's editor: reads an existing service as the role under test sees it, then
   * deploys or plans that spec.
   */
  async #redeploy(request: Json): Promise<void> {
    const method = { service: 'Control', name: 'getService', isStream: false } as const
    const { value } = await this.#cluster.call(method, {
      id: this.#pick(['shop_web', 'shop_agent']),
    })
    if (value) request['services'] = [JSON.parse(JSON.stringify((value as Json)['service'].spec))]
    request['dryRun'] = this.#chance(0.5)
  }

  /**
   * Makes the first service use the stack's networks, secrets and configs, as a Compose file does.
   */
  #useDeclared({ services, networks = [], secrets = [], configs = [] }: Json): void {
    const { task } = services[0]
    for (const declared of [...networks, ...secrets, ...configs])
      if (declared.name.startsWith('shop_n')) declared.name = declared.spec.annotations.name
      else declared.spec.annotations.name = declared.name
    const file = { name: '/declared' }
    for (const { name } of networks) task.networks = [{ target: name }]
    for (const { name } of secrets) task.container.secrets = [{ secretName: name, file }]
    for (const { name } of configs) task.container.configs = [{ configName: name, file }]
  }

  /** Replaces the placeholder references defined in values.ts with real object IDs. */
  #resolved(value: unknown): Untyped {
    if (typeof value === 'string')
      return value.replace(/<(id|prefix) (\w+) (\w+)>/, (_, form, kind, name) => {
        const id = this.#cluster.store.view(tx => idOf(tx, kind, name)) ?? name
        return form === 'id' ? id : id.slice(0, 8)
      })
    if (Array.isArray(value)) return value.map(each => this.#resolved(each))
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
    return Object.fromEntries(
      Object.entries(value).map(([key, each]) => [key, this.#resolved(each)]),
    )
  }

  #pick<T>(items: readonly T[]): T {
    return items[randomBelow(this.#random, items.length)]!
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability
  }
}

/**
 * Sets a field in the request. Any parent messages that have to be created are initialized from
 * their examples.
 */
function apply(request: Json, change: Change, example: (name: string) => Json): void {
  const { path, value, write = (object, field, each) => void (object[field] = each) } = change
  let object = request
  for (const [depth, { parent, field }] of path.entries()) {
    for (const other of parent.oneofs?.find(group => group.includes(field)) ?? [])
      if (other !== field) delete object[other]
    if (depth === path.length - 1) return write(object, field, structuredClone(value))
    const shape = parent.fields[field]!
    const fresh = example(messageIn(shape)!.name)
    if (shape.kind === 'list') object = (object[field] ??= [])[0] ??= fresh
    else if (shape.kind === 'map') object = (object[field] ??= {})['shop_net'] ??= fresh
    else object = object[field] ??= fresh
  }
}

/** Drops the data of secrets and configs, which the role under test cannot read. */
const withoutBytes = (key: string, value: unknown): unknown => (key === 'data' ? undefined : value)

function idOf(tx: ReadTx, kind: string, name: string): string | undefined {
  if (!['task', 'engine', 'exec'].includes(kind)) return tx.byName(kind as 'service', name)[0]?.id
  const task = tx.list('task').findLast(each => containerName(each).split('.')[0] === name)
  return task && { task: task.id, engine: containerId(task), exec: execId(task) }[kind]
}
