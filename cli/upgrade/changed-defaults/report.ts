// The part of `upgrade --dry-run` that says what this release's changed defaults affect. It runs in
// the new CLI, against daemons of the previous release.
import pLimit from 'p-limit'
import type { Node } from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { LOGINS_MAX, type UpgradeOptions } from '../hosts.ts'
import { byUpgradeOrder, versionOf } from '../plan.ts'
import { readCluster } from './facts.ts'
import { readHost } from './hosts.ts'
import { CHANGED_DEFAULTS, CHANGED_SINCE, type ChangedDefault } from './table.ts'
import { UNCHECKED } from './unchecked.ts'

export interface UpgradeEffects {
  readonly affected: readonly (ChangedDefault & { readonly objects: readonly string[] })[]
  readonly unchecked: readonly string[]
}

/** Whatever cannot be read is reported as unchecked, and does not fail the preview. */
export async function findChanges(
  context: CommandContext,
  api: Api,
  nodes: readonly Node[],
  options: UpgradeOptions,
): Promise<UpgradeEffects> {
  const outdated = nodes.filter(node => versionOf(node).startsWith(CHANGED_SINCE))
  if (outdated.length === 0) return { affected: [], unchecked: [] }
  const hosts = await pLimit(LOGINS_MAX).map(outdated.toSorted(byUpgradeOrder), node =>
    readHost(context, node, options),
  )
  const facts = { ...(await readCluster(context, api)), nodes, hosts }
  const all = CHANGED_DEFAULTS.map(each => ({ ...each, objects: each.find(facts) }))
  return {
    affected: all.filter(({ objects }) => objects.length > 0),
    unchecked: UNCHECKED.flatMap(find => find(facts)),
  }
}

export function changesText({ affected, unchecked }: UpgradeEffects): string {
  const section = (title: string, items: readonly string[]): string =>
    items.length === 0 ? '' : `\n${title}:\n${items.map(item => `- ${item}\n`).join('')}`
  const changes = (time: ChangedDefault['when']): string =>
    section(
      `Changed defaults to act on ${time} the upgrade`,
      affected
        .filter(({ when }) => when === time)
        .map(
          ({ change, objects, action }) => `${[change, ...objects].join('\n    ')}\n  ${action}`,
        ),
    )
  return changes('before') + changes('after') + section('Not checked', unchecked)
}

export function changesReport({ affected, unchecked }: UpgradeEffects): object {
  const changes = affected.map(({ when, change, objects, action }) => ({
    When: when,
    Change: change,
    Objects: objects,
    Action: action,
  }))
  return { ChangedDefaults: changes, NotChecked: unchecked }
}
