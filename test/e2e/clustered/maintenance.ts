// Takes a clustered application on three managers through maintenance while a client writes to it.
// The client runs on the worker h4, which receives members only in the last step.
import type { Test } from 'tap'
import { loadImages, plantImages } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import { type ContinuousWriter, reportText, startWriter } from '../../support/writer/writer.ts'
import { inMember, type LabStack, type RunningMember } from './stack.ts'

export const HOSTS = { hosts: 4, managers: 3 }
const PLANNED = { gapMs: 3_000, lost: 0 }
const FULL_STOP = { gapMs: Infinity, lost: 0 }

export interface ClusteredApplication {
  readonly protocol: 'redis' | 'etcd'
  readonly network: string
  /** The name or address of each member. The client resolves them once. */
  readonly endpoints: readonly string[]
  /** The Compose file, and a second version that changes every member. */
  readonly files: readonly [first: string, updated: string]
  /** The flags with which a drain moves the members' data. */
  readonly moveFlags: readonly string[]
  /** How many acknowledged writes the application itself may lose with a host. */
  readonly lostWithHost: number
  /** What the operator does for a member whose host is gone. */
  replace?(lost: RunningMember, survivor: RunningMember): Promise<void>
  /** Must become true after every step. */
  readonly isSound?: () => Promise<boolean>
}

export async function maintain(t: Test, stack: LabStack, app: ClusteredApplication): Promise<void> {
  const { lab } = stack.cluster
  const [h1, h2, h3, h4] = [lab.host('h1'), lab.host('h2'), lab.host('h3'), lab.host('h4')]
  await setAvailability(stack, h4, 'pause')
  await stack.deploy(app.files[0])
  const first = await stack.untilHealthy(app.endpoints.length)
  t.equal(new Set(first.map(({ host }) => host)).size, 3, 'the members use all three hosts')
  const writer = await startClient(stack, app, h4)
  t.teardown(() => writer.stop())

  const step = async (
    name: string,
    limits: typeof PLANNED,
    act: () => Promise<unknown>,
  ): Promise<void> => {
    await act()
    await stack.untilHealthy(app.endpoints.length)
    if (app.isSound) await stack.until('the application is sound', app.isSound)
    const report = await writer.report()
    const isWithinLimits = report.lost <= limits.lost && report.longestGapMs <= limits.gapMs
    t.ok(isWithinLimits, `${name}: ${reportText(report)}`)
  }
  const drain = async (host: Host, flags = app.moveFlags): Promise<void> => {
    await stack.skein(['node drain', ...flags, host.name].join(' '))
    t.equal(await host.docker('ps', '-q'), '', `nothing runs on ${host.name}`)
  }

  await step('update', PLANNED, async () => {
    await stack.deploy(app.files[1])
    const running = (await stack.members()).map(({ container }) => container)
    t.notOk(
      first.some(({ container }) => running.includes(container)),
      'every member is new',
    )
  })
  await step('stop and start the stack', FULL_STOP, async () => {
    await stack.skein(`stack stop ${stack.name}`)
    await stack.until('all members have stopped', async () => (await stack.members()).length === 0)
    await stack.skein(`stack start ${stack.name}`)
  })
  await step('reboot all hosts at once', FULL_STOP, () => stack.reboot(h1, h2, h3))
  await step('replace h3 for good', { gapMs: Infinity, lost: app.lostWithHost }, () =>
    replaceHost(stack, app, h3),
  )
  for (const host of [h1, h2, h3])
    await step(`drain and reboot ${host.name}`, PLANNED, async () => {
      // After a plain drain, a member with a required volume waits for its host.
      await drain(host, host === h1 ? [] : app.moveFlags)
      await stack.reboot(host)
      await setAvailability(stack, host, 'active')
    })
  await setAvailability(stack, h4, 'active')
  await step('drain h1 and h2 at once', PLANNED, () =>
    Promise.all([h1, h2].map(host => drain(host))),
  )
}

async function setAvailability(stack: LabStack, host: Host, value: string): Promise<void> {
  await stack.skein(`node update --availability ${value} ${host.name}`)
}

async function startClient(
  stack: LabStack,
  app: ClusteredApplication,
  host: Host,
): Promise<ContinuousWriter> {
  await setAvailability(stack, host, 'active')
  const place = `--network ${app.network} --constraint node.hostname==${host.name}`
  await stack.skein(
    `service create --name client ${place} --update-monitor 200ms etcd:3.5 sleep 1d`,
  )
  await setAvailability(stack, host, 'pause')
  const client = {
    name: 'client.1',
    host,
    container: await host.docker('ps', '-qf', 'name=client'),
  }
  const lookups = app.endpoints.map(name => `getent ahostsv4 ${name} | awk 'NR == 1 { print $1 }'`)
  const addresses = (await inMember(client, lookups.join('\n'))).split('\n')
  if (new Set(addresses).size !== app.endpoints.length)
    throw new Error(`${app.endpoints.join(', ')} resolve to ${addresses.join(', ')}`)
  return startWriter(client, app.protocol, addresses)
}

/** Cuts the host's power, and joins a host with an empty disk in its place. */
async function replaceHost(stack: LabStack, app: ClusteredApplication, host: Host): Promise<void> {
  const members = await stack.members()
  const lost = members.filter(member => member.host === host)
  const survivor = members.find(member => member.host !== host)
  if (lost.length === 0 || !survivor) throw new Error(`${host.name} has no member, or all`)
  await host.kill()
  host.erase()
  await stack.untilNode(host, 'Down')
  await stack.skein(`node demote ${host.name}`)
  await stack.until(`${host.name} is removed`, () => stack.skein(`node rm --force ${host.name}`))
  const hasImages = await plantImages(host, stack.archive)
  await host.start()
  if (!hasImages) await loadImages(host, stack.archive)
  await stack.cluster.startDaemon(host)
  await stack.cluster.join(host, 'manager')
  await stack.untilNode(host, 'Ready')
  for (const member of lost) await app.replace?.(member, survivor)
}
