// Generates a plan from a seed. This module has no side effects.
import { randomBelow, seededRandom } from '../../../runtime/random.ts'
import {
  type Action,
  type App,
  canScaleOut,
  FAULTS,
  type FaultName,
  hasData,
  hasProjectFiles,
  type Origin,
  type Plan,
  type StackName,
  type Step,
} from './plan.ts'

export interface DrawOptions {
  readonly seed: number
  readonly steps: number
  /** The kinds of steps to draw. @default all */
  readonly only?: readonly Step['do'][] | undefined
}

type Choose = <const T>(...choices: readonly T[]) => T

const ORIGINS: readonly Origin[] = ['laptop', 'laptop', 'teammate', 'node']
/** Long enough for an outage that must cause an alert. */
const LONG_SECONDS = 130
const hasVolume = ({ storage }: App): boolean => storage === 'volume' || storage === 'relative'

/** Draws the parameters of each action, or returns false if it does not suit the application. */
const PARAMETERS: {
  readonly [A in Action as A['do']]: (app: App, choose: Choose) => Omit<A, 'do' | 'app'> | false
} = {
  deploy: (_, choose) => ({ from: choose('teammate', 'node') }),
  edit: ({ program, config }, choose) => ({
    from: choose(...ORIGINS),
    part: choose(
      program === 'web' ? 'code' : 'environment',
      config === 'none' ? 'environment' : 'settings',
    ),
  }),
  'edit-in-console': () => ({}),
  'run-locally': () => ({}),
  'run-command': () => ({}),
  'search-logs': () => ({}),
  'export-stack': () => ({}),
  'ship-bad-version': (app, choose) =>
    app.program === 'web' && {
      flaw: choose('crash', 'wrong-port', hasProjectFiles(app) ? 'bad-settings' : 'crash'),
      unnoticedSeconds: choose(0, 35, 0, 35, LONG_SECONDS),
    },
  'release-bug': ({ program, hasRoute }, choose) =>
    program === 'web' && {
      // Only a route sees the status of responses.
      bug: choose('crash', 'late-crash', hasRoute ? 'errors' : 'crash'),
      next: choose('roll-back', 'resume', 'release-again'),
    },
  push(app, choose) {
    const { program } = app
    // A link does not roll back an image that has run on data.
    const crashes = program === 'web' && choose(true, false) && !hasData(app)
    return {
      crashes,
      part: program === 'web' && (crashes || choose(true, false)) ? 'code' : 'environment',
    }
  },
  'sync-commit': () => ({}),
  'roll-back': () => ({}),
  'deploy-with-checkpoint': app => hasVolume(app) && {},
  // The shop's web application has no data, but its database does.
  'undo-release': app => app.program === 'web' && (hasVolume(app) || app.stack === 'shop') && {},
  restart: (_, choose) => ({ via: choose('cli', 'console') }),
  'restart-stack': () => ({}),
  'stop-and-start': (_, choose) => ({ by: choose('start', 'start', 'deploy') }),
  rename: (_, choose) => ({ prune: choose(true, false) }),
  'rename-networks': () => ({}),
  'change-networks': () => ({}),
  'deploy-during-migration': (_, choose) => ({ isJob: choose(true, false) }),
  scale: () => ({}),
  'mistype-constraint': () => ({}),
  'mistype-image': app => hasVolume(app) && app.replicas === 1 && {},
  'mistype-port': app => app.hasRoute && !hasData(app) && {},
  'split-path': app => app.hasRoute && app.program === 'web' && hasData(app) && {},
  'move-route': app => app.hasRoute && !hasData(app) && {},
  'scale-database': ({ program }) => program === 'postgres' && {},
  'change-mode': app => app.hasRoute && !hasData(app) && {},
  'change-device': () => ({}),
  'scale-unshared': () => ({}),
  'force-hook': () => ({}),
  'promote-images': () => ({}),
  'clone-stack': app => app.storage !== 'absolute' && {},
  'restore-into': app => hasVolume(app) && {},
  'remove-label': app => (app.storage === 'volume' || !hasData(app)) && {},
  autoscale: ({ storage, config, hasRoute }) =>
    hasRoute && storage === 'none' && config !== 'writable' && {},
  evict: () => ({}),
  'remove-and-redeploy': (_, choose) => ({ from: choose(...ORIGINS) }),
  prune: () => ({}),
  renumber: () => ({}),
  drain: () => ({}),
  'drain-member': () => ({}),
  'edit-after-drain': () => ({}),
  'update-group': () => ({}),
  move: app => hasVolume(app) && {},
  'back-up': app => hasVolume(app) && {},
  restore: (app, choose) => hasVolume(app) && { snapshot: choose('oldest', 'newest') },
  'back-up-stack': app => hasVolume(app) && {},
  'restore-stack': app => hasVolume(app) && {},
  'add-destination': app => hasVolume(app) && {},
  'restore-at': (app, choose) => hasVolume(app) && { from: choose('cluster', 'offsite') },
  'undo-restore': app => hasVolume(app) && {},
  'restore-discarding': app => hasVolume(app) && {},
  'remove-set-aside': app => hasVolume(app) && {},
}
export const ACTIONS = Object.keys(PARAMETERS) as readonly Action['do'][]
export const BACKUP_ACTIONS = [
  'back-up',
  'restore',
  'back-up-stack',
  'restore-stack',
  'add-destination',
  'restore-at',
  'undo-restore',
  'restore-discarding',
  'remove-set-aside',
] as const

/** Every kind of step is drawn once before any is repeated. */
export function drawPlan({ seed, steps: count, only }: DrawOptions): Plan {
  const random = seededRandom(seed)
  const choose: Choose = (...choices) => choices[randomBelow(random, choices.length)] as never
  const app = (stack: StackName, name: string, port: number, fixed: Partial<App> = {}): App =>
    drawApp(choose, { stack, name, port, ...fixed })
  const storage = choose('volume', 'relative')
  const apps = [
    app('shop', 'db', 5432, { ...POSTGRES, storage }),
    app('shop', 'web', 8100, { storage: 'none', hasRoute: true }),
    app('blog', 'site', 8200),
    app('blog', 'api', 8300),
  ]
  const stack = (): Plan['stacks'][StackName] => ({
    from: choose(...ORIGINS),
    isGit: choose(true, true, false),
  })
  const stacks = { shop: stack(), blog: stack() }

  const steps: Step[] = []
  let bag: Step['do'][] = []
  // The limit ends the loop if no selected kind suits these applications.
  for (let draws = 0; steps.length < count && draws < count * 10; draws++) {
    if (bag.length === 0) bag = [...(only ?? [...ACTIONS, ...FAULTS])]
    const [kind = 'deploy'] = bag.splice(randomBelow(random, bag.length), 1)
    const candidates = apps.flatMap(app => {
      const step = isFaultName(kind) ? drawFault(kind, app, choose) : drawAction(kind, app, choose)
      return step || []
    })
    if (candidates.length > 0) steps.push(choose(...candidates))
  }
  // The shop's web application always reaches its database.
  const withNetwork = (each: App): App => ({
    ...each,
    network: each.id === 'shop-web' ? 'both' : choose('default', 'backend', 'both'),
  })
  return { apps: apps.map(withNetwork), stacks, hasGroup: true, steps }
}

const POSTGRES = {
  program: 'postgres',
  image: 'pulled',
  isRoot: true,
  startSeconds: 0,
  hasRoute: false,
} as const

function drawApp(choose: Choose, fixed: Partial<App> & Pick<App, 'stack' | 'name' | 'port'>): App {
  const app: App = {
    id: `${fixed.stack}-${fixed.name}`,
    program: 'web',
    storage: choose('none', 'volume', 'relative', 'relative', 'absolute', 'image'),
    config: choose('none', 'read-only', 'writable', 'site'),
    image: choose('built', 'pulled'),
    isRoot: choose(true, false),
    replicas: choose(1, 3),
    startSeconds: choose(0, 0, 6),
    hasHealthCheck: choose(true, false),
    hasRoute: choose(true, false),
    protection: choose('none', 'backups', 'failover'),
    code: 1,
    settings: 1,
    environment: 1,
    ...fixed,
  }
  return {
    ...app,
    replicas: canScaleOut(app) ? app.replicas : 1,
    port: app.hasRoute ? choose(0, app.port) : app.port,
    protection: app.storage === 'volume' ? app.protection : 'none',
  }
}

const isFaultName = (kind: string): kind is FaultName => FAULTS.includes(kind as FaultName)

function drawAction(kind: Action['do'], app: App, choose: Choose): Action | false {
  const parameters = PARAMETERS[kind](app, choose)
  return parameters && ({ do: kind, app: app.id, ...parameters } as Action)
}

function drawFault(kind: FaultName, app: App, choose: Choose): Step {
  const fault = { do: kind, app: app.id }
  if (kind === 'container-crash') return { ...fault, seconds: 0 }
  if (kind === 'power-cut' && app.protection === 'failover') return { ...fault, seconds: 90 }
  const seconds =
    kind === 'network-pause'
      ? choose(1, 3, 5, 8, 20, 60)
      : choose(2, 8, 20, 20, 40, 2, 8, 20, 40, LONG_SECONDS)
  if (kind === 'power-cut' && choose(true, false))
    return { ...fault, seconds, replacesMembers: true }
  const action = drawAction(choose('restart', 'edit', 'move', 'push', 'update-group'), app, choose)
  return { ...fault, seconds, ...(action && choose(true, false, false) && { meanwhile: action }) }
}
