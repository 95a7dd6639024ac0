import { Command } from 'commander'
import { shellQuote } from '../../../runtime/text.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { prepareHost } from '../../remote/prepare.ts'
import { untilReady } from '../../remote/ready.ts'
import { runRemoteScript, sshTo } from '../../remote/shell.ts'
import { installSources, packageOption } from '../../remote/sources.ts'
import { timeoutOption } from '../../spec/options.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'

interface AddFlags extends WaitFlags {
  readonly manager?: boolean
  readonly advertiseAddr?: string
  readonly localAddr?: string
  readonly package?: readonly string[]
  readonly ssh: string
}

/** Shell loop that waits up to 10 seconds for a newly installed daemon to start responding. */
const UNTIL_UP =
  'for i in 1 2 3 4 5 6 7 8 9 10; do skein info >/dev/null 2>&1 && break; sleep 1; done'

const READY_LIMIT_MS = 60_000

/**
 * `host add root@h4` installs this version and its dependencies on the host, runs the preflight
 * checks, joins the host to the cluster and waits until its node is ready.
 */
export function command(context: CommandContext): Command {
  return new Command('add')
    .description('Install Skein on another host over SSH and join it to this cluster')
    .argument(
      '<host>',
      'SSH destination: root, or a user with passwordless sudo, e.g. root@10.0.0.4',
    )
    .option('--manager', 'join as a manager')
    .option('--advertise-addr <address>', 'address that the new node advertises to other nodes')
    .option('--local-addr <address>', 'address or interface to which a NAT forwards that address')
    .addOption(packageOption())
    .option('--ssh <command>', 'SSH command to use, including any options', 'ssh')
    .option('-d, --detach', 'exit once the host has joined, without waiting for it to be ready')
    .addOption(timeoutOption('1m', 'the node to be ready'))
    .action(async (target: string, flags: AddFlags) => {
      if (target.startsWith('-'))
        throw usage(
          `invalid SSH destination "${target}": it must not start with "-"`,
          'skein host add HOST',
        )
      const api = await context.connect()
      const host = sshTo(flags.ssh, target)
      const tokens = await api.control.getJoinTokens({})
      const before = await nodesOf(api)
      await prepareHost(context, host, await installSources(context, flags.package))
      const managers = tokens.managerAddresses
      const checks = [
        'skein doctor',
        ...managers.map(address => `--manager ${shellQuote(address)}`),
      ]
      await runRemoteScript(
        context,
        host,
        checks.join(' '),
        `${target} failed the preflight checks`,
      )
      const place = flags.advertiseAddr
      const where = [
        ...(place === undefined ? [] : [`--advertise-addr ${shellQuote(place)}`]),
        ...(flags.localAddr === undefined ? [] : [`--local-addr ${shellQuote(flags.localAddr)}`]),
        ...managers.map(shellQuote),
      ]
      const token = flags.manager === true ? tokens.manager : tokens.worker
      const join = `skein swarm join --token-file - ${where.join(' ')}`
      const script = `${UNTIL_UP}; ${join}`
      await runRemoteScript(context, host, script, `${target} failed to join the cluster`, {
        input: token,
      })
      if (flags.detach === true) return
      const node = await untilReady(context, api, {
        matches: ({ id }) => !before.has(id),
        limitMs: READY_LIMIT_MS,
        timeoutMs: timeoutOf(flags),
        failure: 'the host joined the cluster, but its node did not become ready',
      })
      context.stdout.write(`Node ${nodeName(node)} is ready.\n`)
    })
}

async function nodesOf(api: Api): Promise<ReadonlySet<string>> {
  return new Set((await api.control.listNodes({})).nodes.map(({ id }) => id))
}
