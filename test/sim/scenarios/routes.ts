// Scenarios that test the removal of stopping tasks from the nodes' proxies.
import { type ServiceSpecInit, UpdateOrder } from '../../../proto/index.ts'
import { DIGEST, routeTo } from '../specs.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

const SITE = 'shop.test'
/** Two changes in a row take less time than the leader waits for a new task to be served. */
const SLOW_PROXY_MS = 2_000

/** Builds the spec of a service with a route, whose updates start the new task first. */
function routed(replicas: number, version = 1): ServiceSpecInit {
  return {
    ...replicated(replicas, { container: { image: `web:${version}${DIGEST}` } }),
    routes: [routeTo(SITE)],
    update: { order: UpdateOrder.START_FIRST, parallelism: 1 },
  }
}

async function serveSite(stage: Stage, replicas: number): Promise<void> {
  await stage.deploy('web', routed(replicas))
  await stage.settle()
  await stage.until('every proxy has the tasks', () =>
    stage.world.hosts.every(({ proxy }) => proxy.servers(SITE).length === replicas),
  )
}

export const ROUTES = {
  /** Scenario: a task is removed while a proxy takes much longer than the kernel to follow. */
  'slow-proxy': {
    async play(stage) {
      await serveSite(stage, 1)
      stage.workerWithout(stage.task('web')).proxy.applyMs = SLOW_PROXY_MS
      await stage.deploy('web', routed(0))
    },
  },
  'update-with-slow-proxy': {
    async play(stage) {
      await serveSite(stage, 1)
      const task = stage.task('web')
      const { proxy } = stage.workerWithout(task)
      proxy.applyMs = SLOW_PROXY_MS
      await stage.deploy('web', routed(1, 2))
      await stage.until('the task is told to stop', () => stage.task('web').id !== task.id)
      if (proxy.servers(SITE).length < 2)
        stage.world.fail('a task is told to stop before every proxy has its replacement')
    },
  },
  /**
   * Scenario: an agent crashes before its proxy has applied a withdrawal. The next process finds
   * the kernel up to date, but not the proxy. The general check excuses absent nodes.
   */
  'crash-before-proxy': {
    async play(stage) {
      const { world, nemesis } = stage
      await serveSite(stage, 1)
      const task = stage.task('web')
      const host = stage.workerWithout(task)
      host.proxy.applyMs = SLOW_PROXY_MS
      await stage.deploy('web', routed(0))
      await world.run(500)
      nemesis.crash(host, 0)
      await stage.until('the task is withdrawn', () =>
        Boolean(world.invariants.tasks.get(task.id)?.leaving?.withdrawnAtMs),
      )
      if (host.proxy.servers(SITE).length > 0)
        world.fail('a task is withdrawn while the proxy of a restarted agent still has it')
    },
  },
} satisfies Record<string, Scenario>
