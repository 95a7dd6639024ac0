// `network update --subnet`. Both subnets carry traffic at every step, so the command can be
// interrupted and repeated.
import { type Network, type Service, WaitReason } from '../../../proto/index.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { desiredReplicas, isJob } from '../../../services/service/service.ts'
import { isDesired, isStandalone, taskName } from '../../../services/task/task.ts'
import { isPaused, isUpdating } from '../../../services/release/update.ts'
import { tasksOnNetwork } from '../../../services/net/ingress.ts'
import { canonicalCidr } from '../../../services/net/ranges.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { confirm, confirmedPlan } from '../../output/confirm.ts'
import { expiryExit, poll, waitLimitMs } from '../../wait/poll.ts'
import { getNetwork } from '../get.ts'
import { changeService } from '../service/change.ts'
import { countdown, timeoutOf, type WaitFlags, waitForAll } from '../wait.ts'
import { waitOf } from '../../../services/wait/wait.ts'
import { WaitReporter } from '../../wait/reporter.ts'

export interface RenumberFlags extends WaitFlags {
  readonly restart: boolean
  readonly yes?: boolean
}

interface RestartPlan {
  readonly services: readonly Service[]
  /** Describes the workloads that the command does not restart. */
  readonly staying: readonly string[]
}

export async function renumber(
  context: CommandContext,
  reference: string,
  subnet: string,
  flags: RenumberFlags,
): Promise<void> {
  const api = await context.connect()
  const network = await getNetwork(api, reference)
  const name = displayName(network)
  if (!network.spec?.ingress || network.retiring)
    throw new Failure(
      `network ${name} is not the current ingress network, so its subnet cannot be changed; recreate the network instead`,
    )
  const plan = await api.control.renumberIngress({ subnet, dryRun: true })
  const command = `skein network update ${name} --subnet ${subnet}`
  const old = network.subnet === canonicalCidr(subnet) ? await retiringNetwork(api) : network
  const { services, staying: skipped } = await planRestarts(api, old, flags)
  if (services.length > 0) {
    context.stdout.write(announcement(services, subnet))
    if (skipped.length > 0)
      context.stdout.write(
        `These will not be restarted, and stay in ${old?.subnet}:\n${indented(skipped)}`,
      )
    if (flags.yes !== true) await confirm(context, command)
  }
  await api.control.renumberIngress({
    subnet,
    ...(services.length > 0 && confirmedPlan(plan, flags)),
  })
  const left = countdown(context, flags)
  for (const { id } of services) {
    const { service } = await changeService(api, id, ({ spec }) => ({
      spec: spec && {
        ...spec,
        task: spec.task && { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 },
      },
      refreshImage: false,
      message: `move to ingress subnet ${subnet}`,
    }))
    await waitForAll(context, api, [service], left(), 'update')
  }
  const { staying } = await planRestarts(api, old, { restart: false })
  if (staying.length === 0) await untilRetired(context, api, name, command, timeoutOf(left()))
  context.stdout.write(`Network ${name} uses ${subnet}.\n`)
  if (staying.length > 0)
    context.stdout.write(`${old?.subnet} remains in use by:\n${indented(staying)}`)
}

async function retiringNetwork(api: Api): Promise<Network | undefined> {
  return (await api.control.listNetworks({})).networks.find(({ retiring }) => retiring)
}

async function planRestarts(
  api: Api,
  old: Network | undefined,
  { restart }: RenumberFlags,
): Promise<RestartPlan> {
  const [{ tasks }, { services }] = await Promise.all([
    api.control.listTasks({}),
    api.control.listServices({}),
  ])
  const attached = old ? tasksOnNetwork(tasks, old.id).filter(task => isDesired(task)) : []
  const ids = new Set(attached.map(({ serviceId }) => serviceId))
  const affected = services.filter(({ id }) => ids.has(id))
  const staysUntil = (service: Service): string | undefined => {
    if (service.spec && isJob(service.spec)) return 'its run has finished'
    // A restart would resume a paused update, and replace the spec that a rollback returns to.
    if (isPaused(service) || isUpdating(service))
      return 'you repeat this command after its update has finished'
    return restart ? undefined : 'its tasks are replaced'
  }
  return {
    services: affected.filter(service => !staysUntil(service)),
    staying: [
      ...affected
        .filter(staysUntil)
        .map(it => `service ${displayName(it)}, until ${staysUntil(it)}`),
      ...attached
        .filter(isStandalone)
        .map(it => `container ${taskName(it)}, until you recreate it`),
    ],
  }
}

function announcement(services: readonly Service[], subnet: string): string {
  const lines = services.map(service => {
    const isSole = service.spec && desiredReplicas(service.spec, service.scaling) === 1
    return `${displayName(service)}${isSole ? ' (1 replica, so it may be briefly unavailable)' : ''}`
  })
  return `These services will be restarted one at a time, each with a rolling update:
${indented(lines)}Applications that trust the proxy by its address must also trust ${subnet}.
`
}

function indented(lines: readonly string[]): string {
  return lines.map(line => `  ${line}\n`).join('')
}

async function untilRetired(
  context: CommandContext,
  api: Api,
  network: string,
  command: string,
  limitMs: number | undefined,
): Promise<void> {
  const continues = 'tasks in the previous subnet have not stopped yet'
  const wait = waitOf(WaitReason.WAIT_RENUMBERING, { subject: network })
  const waits = new WaitReporter(context)
  const next = [wait.override, `to wait again, run: ${command}`]
  const timeoutMs = waitLimitMs(context, limitMs)
  const timedOut = (): Failure => new Failure(continues, { exit: expiryExit(limitMs), next })
  await poll(context, { periodMs: 500, timeoutMs, timedOut, continues, next }, async () => {
    if (!(await retiringNetwork(api))) return true
    waits.observe(wait)
    return undefined
  })
}
