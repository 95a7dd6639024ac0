import { Command } from 'commander'
import { NodeRole } from '../../../proto/index.ts'
import { withPort } from '../../../runtime/address.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { decodeFile } from '../../../services/format/text-file.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { type PlaceFlags, SKIP_CHECKS, placeOf, withPlace } from '../../flags/place.ts'
import { availabilityOf } from '../../flags/swarm.ts'
import { rejoinText } from '../../output/rejoin.ts'

const DEFAULT_PORT = 2377

interface JoinFlags extends PlaceFlags {
  readonly token?: string
  readonly tokenFile?: string
  readonly availability?: string
  readonly skipChecks?: boolean
  readonly rejoin?: boolean
}

/** `swarm join` joins this node to a cluster. The join token determines the node's role. */
export function command(context: CommandContext): Command {
  return withPlace(new Command('join'))
    .description('Join this node to a cluster as a worker or manager')
    .argument('<host:port...>', 'manager addresses; at least one must be reachable')
    .option(
      '--token <token>',
      'join token (to get one, run on a manager: skein swarm join-token ROLE)',
    )
    .option('--token-file <file>', 'read the join token from a file (- for standard input)')
    .option(
      '--availability <availability>',
      'availability of the node: active, pause or drain (default: active)',
    )
    .option(
      '--rejoin',
      'rejoin without leaving first, e.g. after a cluster restore; existing containers are preserved',
    )
    .option(...SKIP_CHECKS)
    .action(async (addresses: readonly string[], flags: JoinFlags) => {
      const token = await tokenOf(context, flags)
      const api = await context.connect()
      const request = {
        addresses: addresses.map(address => withPort(address, DEFAULT_PORT)),
        token,
        rejoin: flags.rejoin ?? false,
        ...placeOf(flags),
        skipChecks: flags.skipChecks ?? false,
        availability: availabilityOf(flags.availability),
        ...(flags.availability?.toLowerCase() === 'active' && { activates: true }),
      }
      const response = await api.local.join(request).catch((error: unknown) => {
        throw joinFailure(error)
      })
      const role = response.role === NodeRole.MANAGER ? 'manager' : 'worker'
      for (const warning of response.warnings) context.stderr.write(`Warning: ${warning}\n`)
      context.stdout.write(`This node joined a swarm as a ${role}.\n`)
      context.stderr.write(rejoinText(response))
    })
}

/**
 * Replaces the error's default next-step suggestions, which assume that this node is already in a
 * cluster.
 */
function joinFailure(cause: unknown): unknown {
  if (hasCode(cause, 'PermissionDenied')) return new Failure(cause.message, { cause })
  if (!hasCode(cause, 'Unavailable', 'DeadlineExceeded')) return cause
  return new Failure(cause.message, {
    cause,
    next: [
      `check that the address belongs to a running manager, and that firewalls allow this host to reach its cluster port (${DEFAULT_PORT}/tcp by default)`,
      'to check that the cluster has a leader, run on a manager: skein manager status',
    ],
  })
}

/**
 * Returns the join token from --token or --token-file. The file option exists because a token on
 * the command line is visible to every user on the host and is saved in the shell history.
 */
async function tokenOf(
  context: CommandContext,
  { token, tokenFile }: Pick<JoinFlags, 'token' | 'tokenFile'>,
): Promise<string> {
  if ((token === undefined) === (tokenFile === undefined))
    throw usage(
      'specify the join token with exactly one of --token and --token-file',
      'to get the token, run on a manager: skein swarm join-token worker',
    )
  if (tokenFile === undefined) return token ?? ''
  return decodeFile(await context.readFile(tokenFile)).trim()
}
