// The relative paths of a deploy: where they live.
import { type Located, locate } from '../../services/compose/request/locate.ts'
import type { Stack } from '../../services/compose/stack.ts'
import type { Api } from '../connection.ts'
import type { Context } from '../context.ts'

export function locatePaths(context: Context, api: Api, stack: Stack): Promise<Located> {
  return locate(stack, {
    findPath: context.findPath,
    nodeId: async () => (isLocal(api) ? (await api.local.info({})).nodeId : ''),
    locatePaths: request => api.control.locatePaths(request),
  })
}

const isLocal = ({ dockerHost }: Api): boolean => dockerHost.startsWith('unix:')
