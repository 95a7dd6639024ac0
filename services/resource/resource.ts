import type { Resources } from '../../proto/index.ts'
import { addGeneric, genericAmount, genericFits, subtractGeneric } from './generic.ts'

// Arithmetic on node resources and task reservations. Missing resources are treated as zero.

export const NO_RESOURCES: Resources = { nanoCpus: 0, memoryBytes: 0, generic: [] }

/** Adds two sets of resources. For generic resources, counts are summed and names are merged. */
export function addResources(a: Resources | null, b: Resources | null): Resources {
  const [x, y] = [a ?? NO_RESOURCES, b ?? NO_RESOURCES]
  return {
    nanoCpus: x.nanoCpus + y.nanoCpus,
    memoryBytes: x.memoryBytes + y.memoryBytes,
    generic: addGeneric(x.generic, y.generic),
  }
}

/**
 * Subtracts `b` from `a`. CPU and memory can become negative, which shows that a node is
 * overcommitted after losing resources. Generic resource counts never drop below zero.
 */
export function subtractResources(a: Resources | null, b: Resources | null): Resources {
  const [x, y] = [a ?? NO_RESOURCES, b ?? NO_RESOURCES]
  return {
    nanoCpus: x.nanoCpus - y.nanoCpus,
    memoryBytes: x.memoryBytes - y.memoryBytes,
    generic: subtractGeneric(x.generic, y.generic),
  }
}

/** Returns the part of `need` that exceeds `covered`. */
export function resourcesBeyond(need: Resources, covered: Resources): Resources {
  const { nanoCpus, memoryBytes, generic } = subtractResources(need, covered)
  return {
    nanoCpus: Math.max(0, nanoCpus),
    memoryBytes: Math.max(0, memoryBytes),
    generic: generic.filter(each => genericAmount(each) > 0),
  }
}

export function isNothing({ nanoCpus, memoryBytes, generic }: Resources): boolean {
  return nanoCpus === 0 && memoryBytes === 0 && generic.length === 0
}

/** Returns the part of `need` that `limit` covers. */
export function commonResources(need: Resources, limit: Resources): Resources {
  const generic = need.generic.flatMap(wanted => {
    const there = limit.generic.find(({ kind }) => kind === wanted.kind)
    if (!there) return []
    const names = wanted.names.filter(name => there.names.includes(name))
    const count = Math.min(wanted.count, genericAmount(there))
    return count + names.length > 0 ? [{ kind: wanted.kind, count, names }] : []
  })
  return {
    nanoCpus: Math.max(0, Math.min(need.nanoCpus, limit.nanoCpus)),
    memoryBytes: Math.max(0, Math.min(need.memoryBytes, limit.memoryBytes)),
    generic,
  }
}

/**
 * Whether `available` satisfies `need`. A request for zero is always satisfied, even on an
 * overcommitted node.
 */
export function fits(need: Resources | null, available: Resources | null): boolean {
  return insufficientResources(need, available).length === 0
}

/**
 * Lists the resources that are insufficient, meaning that `available` is less than `need`. Each
 * entry is `cpu`, `memory` or a generic resource kind.
 */
export function insufficientResources(
  need: Resources | null,
  available: Resources | null,
): readonly string[] {
  const [n, a] = [need ?? NO_RESOURCES, available ?? NO_RESOURCES]
  const missing: string[] = []
  if (n.nanoCpus > 0 && n.nanoCpus > a.nanoCpus) missing.push('cpu')
  if (n.memoryBytes > 0 && n.memoryBytes > a.memoryBytes) missing.push('memory')
  for (const wanted of n.generic) if (!genericFits(wanted, a.generic)) missing.push(wanted.kind)
  return missing
}
