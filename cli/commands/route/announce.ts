import type { ListRoutesResponse, RouteProblem, Service } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { routeTargetText } from '../../../services/format/route-status.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { linesText } from '../../output/table.ts'

/**
 * Prints the URLs of services that have just been deployed, and warns about routes that cannot work
 * without a further change. The deployment has succeeded, so a failure here is only a warning.
 * @param output receives the URLs
 */
export async function announceRoutes(
  context: CommandContext,
  api: Api,
  services: readonly Service[],
  output: CommandContext['stdout'] | undefined,
): Promise<void> {
  const ownerIds = services.filter(({ spec }) => spec?.routes.length).map(({ id }) => id)
  if (ownerIds.length === 0) return
  const warn = (text: string): void => context.stderr.write(`Warning: ${text}\n`)
  try {
    const found = await api.control.listRoutes({ ownerIds })
    output?.write(linesText(found.routes.map(each => `${each.url} -> ${routeTargetText(each)}`)))
    for (const text of new Set(warningsOf(found))) warn(text)
  } catch (error) {
    warn(`cannot list the routes: ${messageOf(error)}`)
  }
}

function warningsOf({ routes, nodes }: ListRoutesResponse): readonly string[] {
  // The cluster's first route starts the proxies, which takes a moment.
  const isStarting = nodes.some(({ state }) => state === 'starting')
  const textOf = ({ reason, next }: RouteProblem): string =>
    next ? `${reason}; next: ${next}` : reason
  return routes.flatMap(({ id, state, problems }) =>
    problems.flatMap(problem => {
      if (problem.part === 'nodes') return isStarting ? [] : [textOf(problem)]
      const isLasting =
        ['route', 'successor'].includes(problem.part) ||
        (problem.part === 'tasks' && ['no port', 'not listening'].includes(state))
      return isLasting ? [`${id}: ${textOf(problem)}`] : []
    }),
  )
}
