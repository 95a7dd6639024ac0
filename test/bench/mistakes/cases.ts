// The mistakes, the shapes of the service that they are made in, and the resulting Compose files.

export const CONFIG_DIR = '/opt/config'
export const PORT = 8080

/** Keys of a Compose service, with the image's tag and the port that the route leads to. */
interface ServiceKeys {
  readonly tag?: string
  readonly routePort?: number
  readonly command?: string
  readonly environment?: Readonly<Record<string, string>>
  readonly healthcheck?: object
  readonly volumes?: readonly string[]
  readonly deploy?: object
}

export interface Mistake {
  readonly name: string
  /** What happens to the new task. With `fails later`, it first becomes ready. */
  readonly effect: 'not prepared' | 'exits' | 'never ready' | 'fails later'
  /** Keys of both files. */
  readonly good?: ServiceKeys
  /** Keys that only the second file has. */
  readonly bad: ServiceKeys
  /** How long the new task works. */
  readonly hiddenSeconds?: number
}

export const SHAPES = {
  one: {},
  volume: { volumes: ['data:/data'] },
  three: { deploy: { replicas: 3 } },
  global: { deploy: { mode: 'global' } },
} as const satisfies Record<string, ServiceKeys>

export interface MistakeCase {
  readonly stack: string
  readonly mistake: Mistake
  readonly shape: keyof typeof SHAPES
}

const DATABASE_URL = 'sqlite:/data/app'
const withVariables = (more: Record<string, string>): ServiceKeys => ({
  environment: { DATABASE_URL, ...more },
})
const checking = (path: string): ServiceKeys => ({
  healthcheck: { test: `wget -qO /dev/null http://127.0.0.1:${PORT}${path}`, interval: '5s' },
})

/** The same flaw, caused by a setting and shipped in a new image. */
function flaw(name: string, rest: Omit<Mistake, 'name' | 'bad'>): readonly Mistake[] {
  return [
    { ...rest, name, bad: withVariables({ FLAW: name }) },
    { ...rest, name: `image-${name}`, bad: { tag: name } },
  ]
}

/** Those that take longest come first. */
const MISTAKES: readonly Mistake[] = [
  { name: 'listen-port', effect: 'never ready', bad: withVariables({ PORT: '8008' }) },
  { name: 'route-port', effect: 'never ready', bad: { routePort: 8008 } },
  { name: 'health-check', effect: 'never ready', good: checking('/'), bad: checking('/helth') },
  ...flaw('late-crash', { effect: 'fails later', hiddenSeconds: 20 }),
  ...flaw('errors', { effect: 'fails later' }),
  ...flaw('crash', { effect: 'exits' }),
  { name: 'image', effect: 'not prepared', bad: { tag: 'godo' } },
  { name: 'command', effect: 'exits', bad: { command: 'ap' } },
  {
    name: 'constraint',
    effect: 'not prepared',
    bad: { deploy: { placement: { constraints: ['node.role==manger'] } } },
  },
  { name: 'variable', effect: 'exits', bad: { environment: { DATABSE_URL: DATABASE_URL } } },
  {
    name: 'reservation',
    effect: 'not prepared',
    bad: { deploy: { resources: { reservations: { memory: '5120G' } } } },
  },
  {
    name: 'memory-limit',
    effect: 'exits',
    bad: { deploy: { resources: { limits: { memory: '8M' } } } },
  },
  {
    name: 'bind-source',
    effect: 'not prepared',
    good: { command: 'app /etc/app/settings', volumes: [`${CONFIG_DIR}:/etc/app:ro`] },
    bad: { volumes: ['/opt/confg:/etc/app:ro'] },
  },
]

export const CASES: readonly MistakeCase[] = MISTAKES.flatMap(mistake =>
  (Object.keys(SHAPES) as MistakeCase['shape'][]).map(shape => ({
    stack: `${mistake.name}-${shape}`,
    mistake,
    shape,
  })),
)

/** A Compose file with the single service `web`, before it is connected to its clients. */
export interface AppRelease {
  readonly stack: string
  readonly routePort: number
  readonly web: ServiceKeys & { readonly image: string }
  readonly volumes: object
}

export function releaseOf(
  { stack, mistake, shape }: MistakeCase,
  version: 'good' | 'bad',
  repository: string,
): AppRelease {
  const base: ServiceKeys = SHAPES[shape]
  const { tag = 'good', routePort = PORT, ...keys } = { ...mistake.good, ...mistake[version] }
  const web = {
    image: `${repository}:${tag}`,
    environment: { DATABASE_URL },
    ...keys,
    volumes: [...(base.volumes ?? []), ...(keys.volumes ?? [])],
    deploy: { ...base.deploy, ...keys.deploy },
  }
  return { stack, routePort, web, volumes: shape === 'volume' ? { data: {} } : {} }
}
