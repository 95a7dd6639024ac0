// Soak test scenarios for deployments, updates and jobs with real tasks, using the CLI and the
// console.
import assert from 'node:assert'
import { until } from '../../support/cluster.ts'
import { BASE, IMAGE, SLEEP } from '../fixtures.ts'
import { SERVE, untilStatus } from '../sites.ts'
import { type Scenario, skein, untilTasksGone, withCleanUp } from './scenario.ts'

const SITE = 'stack.test'
const COMPOSE = `
services:
  web:
    image: ${IMAGE}
    command: ['sh', '-c', '${SERVE}; echo serving; ${SLEEP}']
    ports: ['8080:80']
    x-skein: { routes: [${SITE}] }
    secrets: [${BASE}]
    deploy:
      replicas: 2
      update_config: { parallelism: 2, monitor: 1s }
secrets:
  ${BASE}: { external: true }
`

const deploy: Scenario = {
  name: 'deploy and update a stack',
  uses: { container_starts: 4 },
  async run(turn) {
    const { name, via } = turn
    const service = `${name}_web`
    const body = { name, text: COMPOSE, dryRun: false }
    await via.https.send({ method: 'POST', path: '/api/stack', body }, 200)
    await withCleanUp(
      async () => {
        await skein(turn, 'service', 'scale', `${service}=2`)
        await skein(turn, 'service', 'update', '--image', 'skein/tools:2', service)
        for (const { proxyHttps } of turn.clients) await untilStatus(proxyHttps, SITE, 200)
        assert.match(await skein(turn, 'logs', service), /serving/)
        await via.rpc.control.checkNetworks({})
        await via.rpc.control.explainPath({ from: turn.task.id, to: BASE })
      },
      async () => {
        await skein(turn, 'stack', 'rm', name)
        await untilTasksGone(turn)
      },
    )
  },
}

const job: Scenario = {
  name: 'run a job twice',
  uses: { container_starts: 2 },
  async run(turn) {
    const { name } = turn
    await withCleanUp(
      async () => {
        const options = ['--name', name, '--mode', 'replicated-job']
        await skein(turn, 'service', 'create', ...options, IMAGE, 'echo', 'done')
        await skein(turn, 'job', 'run', name)
        await skein(turn, 'job', 'history', name)
      },
      async () => {
        await skein(turn, 'service', 'rm', name)
        await untilTasksGone(turn)
      },
    )
  },
}

const failing: Scenario = {
  name: 'a service that cannot start',
  async run(turn) {
    const { name, via } = turn
    const container = { image: IMAGE, command: ['/missing'] }
    const task = { container, networks: [{ target: BASE }] }
    const spec = { annotations: { name }, replicated: { replicas: 1 }, task }
    const { service } = await via.rpc.control.createService({ spec })
    await withCleanUp(
      () =>
        until(
          async () => {
            const { tasks } = await via.rpc.control.listTasks({ serviceId: service?.id ?? '' })
            return tasks.some(({ status }) => status?.error.includes('no such file'))
          },
          30_000,
          () => 'no task reports the missing program',
        ),
      async () => {
        await via.rpc.control.removeService({ id: name })
        await untilTasksGone(turn)
      },
    )
  },
}

export const SERVICE_SCENARIOS: readonly Scenario[] = [deploy, job, failing]
