// The leader takes the networks through their steps, so the command can be interrupted and
// repeated.
import { Command } from 'commander'
import { byId } from '../../../runtime/collections.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { encryptionWait, isEncrypting } from '../../../services/net/encryption.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { timeoutOption } from '../../spec/options.ts'
import { expiryExit, poll, waitLimitMs } from '../../wait/poll.ts'
import { WaitReporter } from '../../wait/reporter.ts'
import { timeoutOf } from '../wait.ts'

interface EncryptFlags {
  readonly dryRun?: boolean
  readonly detach?: boolean
  readonly timeout?: string
}

export function command(context: CommandContext): Command {
  return new Command('encrypt')
    .description(
      'Encrypt the traffic between nodes on all existing and new networks, without restarting containers',
    )
    .option('--dry-run', 'only check the paths between the nodes, and list the networks')
    .option('-d, --detach', 'exit after the check instead of waiting for the encryption to finish')
    .addOption(timeoutOption('10m when not run in a terminal', 'the encryption'))
    .action(async (flags: EncryptFlags) => {
      const limitMs = timeoutOf(flags)
      const dryRun = flags.dryRun === true
      const api = await context.connect()
      const { started, declined } = await api.control.encryptNetworks({ dryRun })
      const list = (heading: string, lines: readonly string[]): void => {
        if (lines.length > 0)
          context.stdout.write(`${heading}:\n${lines.map(line => `  ${line}\n`).join('')}`)
      }
      list(
        `The nodes passed the check. ${dryRun ? 'These networks would be encrypted' : 'Encrypting these networks'}`,
        started.map(network => `${displayName(network)} (MTU ${network.mtu})`).sort(),
      )
      list(
        'These networks have the option encrypted=false, and stay unencrypted',
        declined.map(displayName).sort(),
      )
      if (dryRun) return context.stdout.write('Nothing was changed.\n')
      if (flags.detach === true) return
      await untilEncrypted(context, api, limitMs)
      const others = declined.length > 0 ? 'other ' : ''
      context.stdout.write(`Traffic between nodes is encrypted on all ${others}networks.\n`)
    })
}

async function untilEncrypted(
  context: CommandContext,
  api: Api,
  limitMs: number | undefined,
): Promise<void> {
  const continues = 'the networks are still being encrypted'
  const waits = new WaitReporter(context)
  const why = (): readonly string[] => waits.lines()
  const next = ['to wait again, run: skein network encrypt']
  const timeoutMs = waitLimitMs(context, limitMs)
  const timedOut = (): Failure =>
    new Failure(continues, { exit: expiryExit(limitMs), why: why(), next })
  await poll(context, { periodMs: 500, timeoutMs, timedOut, continues, why, next }, async () => {
    const { networks } = await api.control.listNetworks({})
    if (!networks.some(isEncrypting)) return true
    waits.observe(encryptionWait(networks, byId((await api.control.listNodes({})).nodes)))
    return undefined
  })
}
