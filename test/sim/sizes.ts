// Chooses the sizes of service specs. This does not use the simulation's shared random generator,
// so the sizes do not affect any other random choice in a run.
import { codec, make } from '../../proto/codec.ts'
import { PublishMode, type Service, v1 } from '../../proto/index.ts'
import { seededRandom } from '../../runtime/random.ts'
import { LIMITS } from '../../services/spec/limits.ts'
import type { Traits, World } from './cluster.ts'

const KIB = 1024
const VARIABLE_BYTES = 100 * KIB
/** Bytes reserved for the spec's other fields and for the fields that the managers add. */
const OTHERS_BYTES = 4 * KIB
const ENVIRONMENT_MOST = LIMITS.environmentBytes.most - OTHERS_BYTES
/**
 * Maximum stored size of a service: the transaction size limit minus the transaction's overhead.
 */
const STORED_MOST = 1_536 * KIB - 120
const HEAVY_ENTRIES = 150

/**
 * Returns the number of log entries between snapshots. With large specs a snapshot can reach 20 MB,
 * so snapshots at the usual frequency would dominate the run time.
 */
export function snapshotEntries({ isHeavy }: Traits, drawn: number): number {
  return isHeavy ? Math.max(HEAVY_ENTRIES, drawn) : drawn
}

/**
 * Returns environment variables that pad a spec to between 1 KB and the size limit. Most specs are
 * small, which keeps the simulation fast.
 */
export function padding({ seed, traits }: World, revision: number): readonly string[] {
  if (traits.hasSmallSpecs) return []
  const dice = seededRandom(seed * 10_007 + revision).next() ** 3
  const least = traits.isHeavy ? ENVIRONMENT_MOST / 2 : KIB
  const bytes = Math.round(least * (ENVIRONMENT_MOST / least) ** dice)
  return Array.from({ length: Math.ceil(bytes / VARIABLE_BYTES) }, (_, i) => {
    return `PADDING${i}=${'x'.repeat(Math.min(VARIABLE_BYTES, bytes - i * VARIABLE_BYTES))}`
  })
}

/**
 * Returns the five initial services for a run with large specs. They are created together. Four are
 * large. The fifth, which an earlier release accepted, is as large as a whole transaction, so every
 * change that the managers make to it is rejected. This must not affect other services.
 */
export function burdens({ isHeavy }: Traits): readonly Service[] {
  if (!isHeavy) return []
  const large = [1, 2, 3, 4].map(n => idle(`large${n}`, 600 * KIB))
  const others = services.encode(idle(OLD_SERVICE, STORED_MOST)).length - STORED_MOST
  return [...large, idle(OLD_SERVICE, STORED_MOST - others)]
}

export const OLD_SERVICE = 'old'
const services = codec(v1.Service)

/** Returns a service with no tasks and one label of the given size. */
function idle(name: string, bytes: number): Service {
  const ports =
    name === OLD_SERVICE
      ? Array.from({ length: 40 }, (_, n) => ({
          target: 80 + n,
          published: 20_000 + n,
          mode: PublishMode.HOST,
        }))
      : []
  return make(v1.Service, {
    id: name,
    spec: {
      annotations: { name, labels: { a: 'x'.repeat(bytes) } },
      task: { container: { image: 'old:1' } },
      mode: 'replicated',
      replicated: { replicas: 0 },
      endpoint: { ports },
    },
  } as Parameters<typeof make<typeof v1.Service>>[1])
}
