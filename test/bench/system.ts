import { testedEngines } from '../lab/engine-build.ts'
import { type Host, Lab, type UpOptions } from '../lab/lab.ts'

/**
 * The interface through which benchmarks drive an orchestrator (Skein or Swarm) in a lab. All hosts
 * are managers.
 */
export interface System {
  readonly name: string
  /** Forms a cluster of all hosts. */
  up(lab: Lab): Promise<void>
  /** Creates a service from the test image. Resolves when the cluster has accepted the service. */
  create(service: string, replicas: number, options?: ServiceOptions): Promise<void>
  /**
   * Deploys a Compose file with one service on the stack's default network. The service has no
   * replicas, so that measurements can leave out the command-line clients.
   * @param settings additions to the service's `deploy` section
   * @returns the service's name
   */
  deploy(stack: string, settings?: object): Promise<string>
  scale(service: string, replicas: number): Promise<void>
  /** Changes the VERSION_LABEL container label, so that all tasks are replaced. */
  update(service: string, version: string): Promise<void>
  remove(service: string): Promise<void>
  /** Returns the `label=value` filter that selects a service's containers. */
  label(service: string): string
  leader(): Promise<Host>
  /** Whether the managers consider the host's node ready. */
  isReady(host: Host): Promise<boolean>
  /**
   * Sends SIGKILL to the host's manager process, which is the process that participates in Raft.
   */
  killManager(host: Host): Promise<void>
  /** Requests one small durable write through the manager on the host `via`. */
  write(via: Host, name: string): Promise<void>
}

export interface ServiceOptions {
  readonly network?: string | undefined
  readonly constraints?: readonly string[]
}

/** The image that all benchmark services use. */
export const IMAGE = 'skein/tools:1'
export const COMMAND = ['sleep', '100000']

/** The container label that is changed to trigger a rolling update. */
export const VERSION_LABEL = 'bench.version'

const LAB = 'skein-bench'

/** Calls `use` with a test lab of Docker engines that can form a swarm. */
export async function onLab<T>(
  use: (lab: Lab) => Promise<T>,
  log: (line: string) => void,
  hosts = 3,
  options: Pick<UpOptions, 'engineDiskMiB' | 'engineFileSystem' | 'name'> = {},
): Promise<T> {
  const { name = LAB } = options
  await (await Lab.attach(name).catch(() => undefined))?.down()
  const lab = await Lab.up({
    hosts,
    name,
    engine: testedEngines(),
    liveRestore: false,
    log,
    ...options,
  })
  try {
    return await use(lab)
  } finally {
    await lab.down()
  }
}
