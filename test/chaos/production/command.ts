// The options of `npm run chaos -- --scenario production`.
import { ACTIONS, BACKUP_ACTIONS, drawPlan } from './draw.ts'
import { FAULTS, type Plan, type Step } from './plan.ts'
import { readPlan } from './plan-file.ts'

export const PRODUCTION_FLAGS = {
  steps: { type: 'string', default: '20' },
  only: { type: 'string' },
  replay: { type: 'string' },
  keep: { type: 'boolean', default: false },
} as const

interface Flags {
  readonly steps: string
  readonly only?: string | undefined
  readonly replay?: string | undefined
}

/** @throws an error that names the invalid option */
export function planOf(seed: number, { steps, only, replay }: Flags): Plan {
  if (replay !== undefined) return readPlan(replay)
  if (!/^[1-9]\d{0,3}$/.test(steps)) throw new Error('--steps must be a number from 1 to 9999')
  const groups: Record<string, readonly Step['do'][]> = {
    actions: ACTIONS,
    backups: BACKUP_ACTIONS,
    faults: FAULTS,
  }
  const kinds = only?.split(',').flatMap(name => groups[name] ?? requireKind(name))
  return drawPlan({ seed, steps: Number(steps), only: kinds })
}

function requireKind(name: string): Step['do'] {
  const kinds = [...ACTIONS, ...FAULTS]
  const kind = kinds.find(each => each === name)
  if (!kind) throw new Error(`unknown step "${name}" (valid steps: ${kinds.join(', ')})`)
  return kind
}
