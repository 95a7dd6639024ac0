import { hash } from 'node:crypto'
import { make } from '../../../proto/codec.ts'
import {
  type Assignments,
  type ManagerMessage,
  type ProxyUpdate,
  v1,
} from '../../../proto/index.ts'
import { inParts } from '../../../proto/parts.ts'
import { equal } from '../../../runtime/equal.ts'
import { NO_ROUTES, type RouteTable } from '../../../services/routes/table.ts'
import { changed } from './map-changes.ts'
import { NO_CHANGES } from './table-changes.ts'

/**
 * A table can exceed the limit for one message, and an agent that receives no complete message for
 * a few seconds closes its session. Large updates are therefore sent in pieces of about this size.
 */
const PIECE_BYTES = 512 * 1024
const NO_UPDATE = make(v1.ProxyUpdate, {})

export interface RouteChange {
  /** The messages to send before the assignments. */
  readonly pieces: readonly ManagerMessage[]
  /** The part of the assignments that changes the route table. */
  readonly last: { readonly message: 'assignments'; readonly assignments: Assignments }
}

/** The digests of entries and of maps of entries, none of which ever change. */
const digests = new WeakMap<object, string>()

/**
 * Caches the differences between route tables, so that each is computed and encoded once for all
 * agents that need it.
 */
export class RouteChanges {
  readonly #known = new WeakMap<RouteTable, WeakMap<RouteTable, RouteChange | undefined>>()
  /** For each table, the update for agents that have kept its routes and certificates. */
  readonly #kept = new WeakMap<RouteTable, RouteChange>()

  /** Returns undefined if the tables are equal. */
  between(before: RouteTable, after: RouteTable): RouteChange | undefined {
    if (before === after) return undefined
    const byBase = this.#known.getOrInsertComputed(after, () => new WeakMap())
    if (!byBase.has(before)) {
      const update = updateOf(before, after)
      byBase.set(before, isEmpty(update) ? undefined : changeOf(update))
    }
    return byBase.get(before)
  }

  /**
   * Returns the update for the first message of a session. Certificates make tables large, and all
   * agents reconnect after an election, so an agent that is up to date gets only the frame.
   * @param digest the digest of the table that the agent has kept, if any
   */
  first(table: RouteTable, digest: string): RouteChange | undefined {
    if (table === NO_ROUTES || digest !== routeDigest(table)) return this.between(NO_ROUTES, table)
    const message =
      this.#kept.get(table) ??
      changeOf({ ...updateOf(table, table), frame: table.frame, keepsEntries: true })
    this.#kept.set(table, message)
    return message
  }
}

function updateOf(before: RouteTable, after: RouteTable): ProxyUpdate {
  const routes = changed(before.routes, after.routes, equal)
  const certificates = changed(before.certificates, after.certificates, equal)
  return {
    frame: equal(before.frame, after.frame) ? null : after.frame,
    routes: routes.put,
    removedRoutes: routes.removed,
    certificates: certificates.put,
    removedCertificates: certificates.removed,
    digest: routeDigest(after),
    keepsEntries: false,
  }
}

function isEmpty(update: ProxyUpdate): boolean {
  const { frame, routes, removedRoutes, certificates, removedCertificates } = update
  const lists = [routes, removedRoutes, certificates, removedCertificates]
  return frame === null && lists.every(list => list.length === 0)
}

function changeOf(update: ProxyUpdate): RouteChange {
  const contents = [
    ...batches(update.routes, entry => JSON.stringify(entry).length).map(routes => ({ routes })),
    ...batches(update.certificates, ({ pem }) => pem.length).map(certificates => ({
      certificates,
    })),
  ]
  // One batch of each kind fits into the assignments themselves.
  const isSmall = contents.length <= 2
  const proxy = isSmall ? update : { ...update, routes: [], certificates: [] }
  const pieces = (isSmall ? [] : contents).map(content => {
    const piece: ManagerMessage = {
      message: 'routePiece',
      routePiece: { ...NO_UPDATE, ...content },
    }
    return inParts<ManagerMessage>({ ...piece }, [piece])
  })
  return { pieces, last: { message: 'assignments', assignments: { ...NO_CHANGES, proxy } } }
}

/** Splits entries into consecutive batches of about PIECE_BYTES each. */
function batches<T>(
  entries: readonly T[],
  bytesOf: (entry: T) => number,
): readonly (readonly T[])[] {
  let bytes = 0
  return [
    ...Map.groupBy(entries, entry => Math.floor((bytes += bytesOf(entry)) / PIECE_BYTES)).values(),
  ]
}

/** Identifies a table's routes and certificates. Every leader computes the same digest for them. */
function routeDigest({ routes, certificates }: RouteTable): string {
  const ofEntry = (entry: object): string => cachedDigest(entry, () => JSON.stringify(entry))
  const ofMap = (entries: ReadonlyMap<string, object>): string =>
    cachedDigest(entries, () => [...entries.values()].map(ofEntry).sort().join())
  return ofMap(routes) + ofMap(certificates)
}

function cachedDigest(key: object, text: () => string): string {
  return digests.getOrInsertComputed(key, () => hash('sha256', text(), 'base64url'))
}
