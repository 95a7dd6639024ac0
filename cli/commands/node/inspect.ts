import type { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { nodeObject } from '../../../services/docker/swarm/write-node.ts'
import { brokenPaths } from '../../../services/net/broken-paths.ts'
import { prettyNode } from '../../output/pretty-node.ts'
import { getNode } from '../get.ts'
import { inspectCommand } from '../inspect.ts'

/** `node inspect` shows the details of nodes. */
export function command(context: CommandContext): Command {
  return inspectCommand(context, {
    kind: 'node',
    argumentHelp: 'names, IDs or "self"',
    get: getNode,
    json: node => nodeObject(node),
    pretty: async (nodes, api) => {
      const paths = brokenPaths((await api.control.listNodes({})).nodes)
      return nodes.map(node => prettyNode(node, paths))
    },
  })
}
