// Reads a saved plan. Every field is checked, because a mistyped one would silently test less.
import { readFileSync } from 'node:fs'
import { type Action, type App, FAULTS, type Plan, STACKS } from './plan.ts'

/** A field's type, or its valid values. */
type Rule = 'string' | 'number' | 'boolean' | 'object' | readonly unknown[]
type Rules<T> = Readonly<Record<keyof T, Rule>>

const from = ['laptop', 'teammate', 'node']
const part = ['code', 'settings', 'environment']

const APP: Rules<
  Omit<
    App,
    | 'flaw'
    | 'buildHangs'
    | 'isGlobal'
    | 'isRouteMoved'
    | 'autoscaleTo'
    | 'priority'
    | 'networkSuffix'
    | 'networkMtu'
    | 'formerNetworks'
  >
> = {
  id: 'string',
  stack: STACKS,
  name: 'string',
  program: ['postgres', 'web'],
  storage: ['none', 'volume', 'relative', 'absolute', 'image'],
  config: ['none', 'read-only', 'writable', 'site'],
  image: ['built', 'pulled'],
  isRoot: 'boolean',
  replicas: 'number',
  startSeconds: 'number',
  hasHealthCheck: 'boolean',
  hasRoute: 'boolean',
  port: 'number',
  protection: ['none', 'backups', 'failover'],
  network: ['default', 'backend', 'both'],
  code: [1],
  settings: [1],
  environment: [1],
}

const ACTIONS: { readonly [A in Action as A['do']]: Rules<Omit<A, 'do' | 'app'>> } = {
  deploy: { from },
  edit: { from, part },
  'edit-in-console': {},
  'run-locally': {},
  'run-command': {},
  'search-logs': {},
  'export-stack': {},
  'ship-bad-version': { flaw: ['crash', 'wrong-port', 'bad-settings'], unnoticedSeconds: 'number' },
  'release-bug': {
    bug: ['crash', 'late-crash', 'errors'],
    next: ['roll-back', 'resume', 'release-again'],
  },
  push: { part, crashes: 'boolean' },
  'sync-commit': {},
  'roll-back': {},
  'deploy-with-checkpoint': {},
  'undo-release': {},
  restart: { via: ['cli', 'console'] },
  'restart-stack': {},
  'stop-and-start': { by: ['start', 'deploy'] },
  rename: { prune: 'boolean' },
  'rename-networks': {},
  'change-networks': {},
  'deploy-during-migration': { isJob: 'boolean' },
  scale: {},
  'mistype-constraint': {},
  'mistype-image': {},
  'mistype-port': {},
  'move-route': {},
  'split-path': {},
  'scale-database': {},
  'change-mode': {},
  'change-device': {},
  'scale-unshared': {},
  'force-hook': {},
  'promote-images': {},
  'clone-stack': {},
  'restore-into': {},
  'remove-label': {},
  autoscale: {},
  evict: {},
  'remove-and-redeploy': { from },
  prune: {},
  renumber: {},
  drain: {},
  'drain-member': {},
  'edit-after-drain': {},
  'update-group': {},
  move: {},
  'back-up': {},
  restore: { snapshot: ['oldest', 'newest'] },
  'back-up-stack': {},
  'restore-stack': {},
  'add-destination': {},
  'restore-at': { from: ['cluster', 'offsite'] },
  'undo-restore': {},
  'restore-discarding': {},
  'remove-set-aside': {},
}

/** @throws an error that names the invalid field and its valid values */
export function readPlan(file: string): Plan {
  try {
    const plan = JSON.parse(readFileSync(file, 'utf8').trim()) as Plan
    requireFields(
      'plan',
      { hasGroup: false, ...plan },
      { hasGroup: 'boolean', apps: 'object', stacks: 'object', steps: 'object' },
    )
    for (const [at, app] of plan.apps.entries()) {
      requireFields(`application ${at + 1}`, { network: 'default', ...app }, APP)
      requireFields(`stack ${app.stack}`, plan.stacks[app.stack], { from, isGit: 'boolean' })
    }
    const apps = plan.apps.map(({ id }) => id)
    for (const [at, step] of plan.steps.entries()) requireStep(`step ${at + 1}`, step, apps, FAULTS)
    return plan
  } catch (cause) {
    throw new Error(`cannot replay ${file}: ${(cause as Error).message}`, { cause })
  }
}

function requireStep(
  where: string,
  step: { readonly do: string; readonly app: string; readonly meanwhile?: Action },
  app: readonly string[],
  faults: readonly string[],
): void {
  const common = { do: [...Object.keys(ACTIONS), ...faults], app }
  if (!faults.includes(step.do))
    return requireFields(where, step, { ...common, ...ACTIONS[step.do as Action['do']] })
  const { meanwhile, ...fault } = step
  const replacesMembers = step.do === 'power-cut' ? 'boolean' : [false]
  requireFields(
    where,
    { replacesMembers: false, ...fault },
    { ...common, seconds: 'number', replacesMembers },
  )
  if (meanwhile) requireStep(`${where}, meanwhile`, meanwhile, [step.app], [])
}

function requireFields(where: string, value: object, rules: Readonly<Record<string, Rule>>): void {
  const fields = new Map(Object.entries(value ?? {}))
  for (const [name, rule] of Object.entries(rules)) {
    const field: unknown = fields.get(name)
    const expected = typeof rule === 'string' ? `of type ${rule}` : `one of ${rule.join(', ')}`
    if (typeof rule === 'string' ? typeof field !== rule : !rule.includes(field))
      throw new Error(`${where}: "${name}" must be ${expected}`)
  }
  for (const name of fields.keys())
    if (!(name in rules)) throw new Error(`${where}: unknown field "${name}"`)
}
