// What can be wrong with a successor.
import { MountType, type Task } from '../../proto/index.ts'
import type { ServiceSketch } from './sketch.ts'

/** The faults that can also appear without a change to the spec. */
export const HOST_FAULTS = ['sound', 'no-image', 'crashes', 'never-healthy'] as const
export const START_FAULTS = [
  ...HOST_FAULTS,
  'no-bind-source',
  'constraint-typo',
  'too-large',
] as const
/** `crashes-late` is a wrong variable, so the image stays the same. */
export const FAULTS = [...START_FAULTS, 'crashes-late'] as const
export type SuccessorFault = (typeof FAULTS)[number]

const CRASHING_REVISION = 666
const MISSING = { type: MountType.BIND, source: '/srv/typo', target: '/conf', readOnly: true }

export function withFault(sketch: ServiceSketch, fault: SuccessorFault): ServiceSketch {
  if (fault === 'sound') return sketch
  if (fault === 'crashes-late') return { ...sketch, revision: CRASHING_REVISION }
  if (fault === 'too-large') return { ...sketch, cpus: 64 }
  if (fault === 'constraint-typo') return { ...sketch, constraints: ['node.labels.web==typo'] }
  if (fault === 'no-bind-source') return { ...sketch, mounts: [...(sketch.mounts ?? []), MISSING] }
  return { ...sketch, image: `web:${fault}` }
}

/** How a container with the task's spec behaves on a node. */
export function faultOf({ spec }: Task): SuccessorFault {
  if (spec?.container?.mounts.some(({ source }) => source === MISSING.source))
    return 'no-bind-source'
  if (spec?.container?.env.some(each => each.endsWith(`=${CRASHING_REVISION}`)))
    return 'crashes-late'
  return HOST_FAULTS.find(fault => spec?.container?.image === `web:${fault}`) ?? 'sound'
}
