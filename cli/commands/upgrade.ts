import { Command, Option } from 'commander'
import { nodeName } from '../../services/kinds/object-names.ts'
import { objectsText, openBackup } from '../backup/open.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { renderObject } from '../output/object.ts'
import { type ReportFlags, formatOption, requirePlanForFormat } from '../output/report.ts'
import { ownRelease, releaseText } from '../release.ts'
import { installSources, packageOption } from '../remote/sources.ts'
import { changesReport, changesText, findChanges } from '../upgrade/changed-defaults/report.ts'
import { checkHosts } from '../upgrade/hosts.ts'
import { checkUpgrade, releaseOf, type UpgradeClusterState, upgradeOrder } from '../upgrade/plan.ts'
import { requireNoBlockers, loadClusterState, upgradeNodes } from '../upgrade/run.ts'
import { timeoutOption } from '../spec/options.ts'
import { timeoutOf, type WaitFlags } from './wait.ts'

interface UpgradeFlags extends ReportFlags, WaitFlags {
  readonly verify?: boolean
  readonly dryRun?: boolean
  readonly finish?: boolean
  readonly package?: readonly string[]
  readonly ssh: string
  readonly sshUser: string
}

/**
 * `upgrade` installs the version of the running CLI on all nodes, one node at a time. The CLI can
 * be run from an unpacked tarball.
 */
export function command(context: CommandContext): Command {
  return new Command('upgrade')
    .description('Upgrade all nodes to this version of Skein over SSH, one node at a time')
    .option(
      '--dry-run',
      'show the order of the nodes, and log in to each host to list what the changed defaults affect, without upgrading',
    )
    .addOption(
      new Option(
        '--verify',
        'with --dry-run: also verify that this version can read the cluster state, and report anything on the hosts that blocks the upgrade',
      ).implies({ dryRun: true }),
    )
    .addOption(new Option('--check').implies({ dryRun: true, verify: true }).hideHelp())
    .addOption(formatOption('--dry-run').conflicts('finish'))
    .addOption(packageOption())
    .option('--ssh <command>', 'SSH command to use, including any options', 'ssh')
    .option(
      '--ssh-user <name>',
      'user to log in as: root, or a user with passwordless sudo',
      'root',
    )
    .addOption(
      new Option(
        '--finish',
        'finalize the upgrade and enable new features; you cannot downgrade afterwards',
      ).conflicts('dryRun'),
    )
    .addOption(timeoutOption('3m', 'each upgraded node to be ready'))
    .action(async (flags: UpgradeFlags) => {
      requirePlanForFormat(flags)
      const api = await context.connect()
      if (flags.finish === true) return finish(context, api)
      if (flags.sshUser.startsWith('-')) throw usage('--ssh-user must not start with "-"')
      const sources = await installSources(context, flags.package)
      const input = await loadClusterState(api)
      const outdated = upgradeOrder(input.nodes, ownRelease(context))
      const { faults, notes } = checkUpgrade(input, context.version)
      // Standard output is reserved for the report, if there is one.
      const quiet = flags.format === undefined ? context : { ...context, stdout: context.stderr }
      if (flags.verify === true) await check(quiet, api)
      const isOrderOnly = flags.dryRun === true && flags.verify !== true
      const options = { ssh: flags.ssh, sshUser: flags.sshUser, sources, self: input.self }
      const targets = isOrderOnly ? [] : await checkHosts(quiet, outdated, options)
      const order = isOrderOnly ? outdated : targets.map(({ node }) => node)
      const blockers = [...faults, ...targets.flatMap(target => target.faults)]
      const changes = flags.dryRun && (await findChanges(context, api, input.nodes, options))
      if (changes && flags.format !== undefined) {
        const report = { ...orderReport(context, order), Blockers: blockers, Notes: notes }
        context.stdout.write(renderObject({ ...report, ...changesReport(changes) }, flags.format))
      } else if (flags.dryRun === true) showOrder(context, order)
      for (const note of notes) quiet.stdout.write(`Note: ${note}.\n`)
      if (changes && flags.format === undefined) context.stdout.write(changesText(changes))
      requireNoBlockers(blockers)
      if (flags.dryRun === true) return
      await upgradeNodes(context, api, targets, timeoutOf(flags))
      context.stdout.write(
        `All reachable nodes are running version ${context.version}. After you have verified the cluster, run: skein upgrade --finish\n`,
      )
    })
}

async function finish(context: CommandContext, api: Api): Promise<void> {
  const { before, logFormat } = await api.control.finishUpgrade({})
  context.stdout.write(
    before === logFormat
      ? 'The upgrade has already been finalized.\n'
      : 'Upgrade finalized. All features of this version are now available.\n',
  )
}

/**
 * Takes a backup of the running cluster and loads it into memory.
 * @throws Failure if this version cannot read the backup
 */
async function check(context: CommandContext, api: Api): Promise<void> {
  const chunks: Uint8Array[] = []
  for await (const { data } of api.backup({ stale: false }, context.interrupt)) chunks.push(data)
  context.interrupt.throwIfAborted()
  try {
    const { header, objects } = await openBackup(context, Buffer.concat(chunks))
    context.stdout.write(
      `Version ${context.version} can read the cluster state (index ${header.index}): ${objectsText(objects)}.\n`,
    )
  } catch (cause) {
    throw new Failure(`version ${context.version} cannot read this cluster's state`, { cause })
  }
}

function showOrder(context: CommandContext, order: UpgradeClusterState['nodes']): void {
  const { stdout } = context
  const version = releaseText(ownRelease(context))
  if (order.length === 0) stdout.write(`All nodes are already running version ${version}.\n`)
  for (const [at, node] of order.entries()) {
    stdout.write(
      `${at + 1}. ${nodeName(node)} (${roleOf(node)}): ${releaseText(releaseOf(node))} → ${version}\n`,
    )
  }
}

function orderReport(context: CommandContext, order: UpgradeClusterState['nodes']): object {
  const { version, build } = ownRelease(context)
  const nodes = order.map(node => ({
    Node: nodeName(node),
    Role: roleOf(node),
    Version: releaseOf(node).version,
    Build: releaseOf(node).build,
  }))
  return { Version: version, Build: build, Nodes: nodes }
}

function roleOf({ manager }: UpgradeClusterState['nodes'][number]): string {
  return manager === null ? 'worker' : manager.leader ? 'leader' : 'manager'
}
