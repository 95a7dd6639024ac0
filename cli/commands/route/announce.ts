import type { Service } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { routeText, routeWarnings } from '../../../services/format/route-status.ts'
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
    output?.write(linesText(found.routes.map(routeText)))
    for (const text of new Set(routeWarnings(found))) warn(text)
  } catch (error) {
    warn(`cannot list the routes: ${messageOf(error)}`)
  }
}
