import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { hasCode } from '../../../runtime/errors.ts'

/**
 * `swarm unlock` unlocks a locked manager. If the node is not locked, it fails before prompting for
 * the key.
 */
export function command(context: CommandContext): Command {
  return new Command('unlock')
    .description(
      'Unlock a manager after a restart; reads the key from the terminal or standard input',
    )
    .action(async () => {
      const api = await context.connect()
      const { state } = await api.local.info({})
      if (state === 'inactive') throw new Failure('this node is not part of a swarm')
      if (state !== 'locked') throw new Failure('swarm is not locked')
      const typed = await context.ask('Enter unlock key: ', { hidden: true })
      const key = typed ?? Buffer.from(await context.readFile('-')).toString('utf8')
      await api.local.unlock({ key: key.trim() }).catch((error: unknown) => {
        if (!hasCode(error, 'PermissionDenied')) throw error
        throw new Failure(error.message, {
          next: ['if the key was rotated while this manager was down, enter the previous key'],
          cause: error,
        })
      })
    })
}
