// Tracks the usage of bounded resources, and exports usage and limits as two gauges.

import type { Server } from 'node:net'
import type { Gauge, Registry } from 'prom-client'
import { StatusError } from './errors.ts'
import { instruments } from './instruments.ts'
import { RESOURCE_LIMITS, type ResourceName } from './resource-limits.ts'

/** Releases the acquired amount. Only the first call has an effect. */
export type Release = () => void

/**
 * Enforces a limit on a resource. A resource may have several pools, such as one per listener, in
 * which case its gauge reports the highest usage. A pool does not need to be closed, because the
 * registry references it only while it is in use.
 */
export class ResourcePool {
  readonly #name: ResourceName
  readonly #account: Account
  #limit: number
  #inUse = 0

  constructor(registry: Registry, name: ResourceName, limit = resourceLimit(registry, name)) {
    this.#name = name
    this.#account = resourceMetrics(registry)[name]
    this.#limit = limit
    this.#account.limit = limit
  }

  get inUse(): number {
    return this.#inUse
  }

  /** The limit may be changed at any time. Lowering it does not revoke existing acquisitions. */
  get limit(): number {
    return this.#limit
  }

  set limit(limit: number) {
    this.#limit = limit
    this.#account.limit = limit
  }

  /** @throws StatusError ResourceExhausted if the amount would exceed the limit */
  acquire(amount = 1): Release {
    const release = this.tryAcquire(amount)
    if (release) return release
    throw limitReached(this.#name, this.#limit)
  }

  /** Acquires the given amount, or returns undefined if that would exceed the limit. */
  tryAcquire(amount = 1): Release | undefined {
    return this.#inUse + amount <= this.#limit ? this.acquireBeyondLimit(amount) : undefined
  }

  /** Acquires an amount even if the pool is full, for work that must not wait. */
  acquireBeyondLimit(amount = 1): Release {
    let isHeld = true
    this.#add(amount)
    return () => {
      if (isHeld) this.#add(-amount)
      isHeld = false
    }
  }

  #add(amount: number): void {
    this.#inUse += amount
    if (this.#inUse === 0) this.#account.users.delete(this)
    else this.#account.users.add(this)
  }
}

/**
 * Returns the effective limit, which is the configured value if there is one, or else the default
 * from RESOURCE_LIMITS.
 */
export function resourceLimit(registry: Registry, name: ResourceName): number {
  return resourceMetrics(registry)[name].limit
}

/** Overrides the default limits. Call this before any pool is created for the registry. */
export function setResourceLimits(
  registry: Registry,
  limits: ReadonlyMap<ResourceName, number>,
): void {
  for (const [name, limit] of limits) resourceMetrics(registry)[name].limit = limit
}

/** Creates the error for a request that is rejected because a resource limit was reached. */
export function limitReached(name: ResourceName, limit: number): StatusError {
  const message = `too many ${RESOURCE_LIMITS[name].what} (limit ${limit})`
  return new StatusError('ResourceExhausted', message)
}

/**
 * Reports the usage of a resource that is measured from stored state rather than acquired and
 * released. `read` is called at each scrape. Returns a function that stops the reporting.
 */
export function observeResource(
  registry: Registry,
  name: ResourceName,
  read: () => number,
): () => void {
  const { users } = resourceMetrics(registry)[name]
  const user = {
    get inUse() {
      return read()
    },
  }
  users.add(user)
  return () => void users.delete(user)
}

/**
 * Counts the server's connections against the resource pool, and makes the server drop connections
 * that exceed the pool's limit.
 */
export function limitConnections(server: Server, pool: ResourcePool): void {
  server.maxConnections = pool.limit
  server.on('connection', socket => socket.once('close', pool.acquireBeyondLimit()))
}

interface Account {
  limit: number
  readonly users: Set<{ readonly inUse: number }>
}

type Accounts = Readonly<Record<ResourceName, Account>>

const accountsByRegistry = new WeakMap<Registry, Accounts>()

/** Registers the usage and limit gauges once per registry, with a series for every resource. */
export function resourceMetrics(registry: Registry): Accounts {
  const known = accountsByRegistry.get(registry)
  if (known) return known
  const entries = Object.entries(RESOURCE_LIMITS).map(([name, { limit }]): [string, Account] => [
    name,
    { limit, users: new Set() },
  ])
  const gauge = (name: string, help: string, read: (account: Account) => number): Gauge =>
    instruments(registry).gauge(name, help, ['resource'], self => {
      for (const [resource, account] of entries) self.set({ resource }, read(account))
    })
  gauge(
    'skein_resource_in_use',
    'Current usage of a bounded resource (maximum across its pools)',
    ({ users }) => [...users].reduce((most, { inUse }) => Math.max(most, inUse), 0),
  )
  gauge('skein_resource_limit', 'Limit of a bounded resource', ({ limit }) => limit)
  const accounts = Object.fromEntries(entries) as Accounts
  accountsByRegistry.set(registry, accounts)
  return accounts
}

/**
 * Makes the gauges in `owner` also report the pools of `registry`, so that the two registries can
 * be merged. Call this before any pool is created for `registry`.
 */
export function shareResourceMetrics(owner: Registry, registry: Registry): void {
  accountsByRegistry.set(registry, resourceMetrics(owner))
}
