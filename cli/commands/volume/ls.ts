import { Command } from 'commander'
import type { Volume, VolumeBackup } from '../../../proto/index.ts'
import { humanSize } from '../../../services/format/size.ts'
import { backupsOf, destinationName } from '../../../services/backup/destinations.ts'
import { describeFailoverProblem, failoverState } from '../../../services/backup/failover-state.ts'
import { isSetAsideVolume, setAsideFrom } from '../../../services/data/set-aside.ts'
import type { CommandContext } from '../../context.ts'
import { matchExact, parseFilters } from '../../filters.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { type VolumeRow, volumeRows } from '../../volume/rows.ts'
import { setAsideFields } from '../../volume/set-aside-list.ts'
import { volumeSizes } from '../../volume/sizes.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const FILTERS = ['driver', 'label', 'name', 'node'] as const

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'), FILTERS)
    .description(
      'List volumes with the nodes that store their data and the services or containers that mount them',
    )
    .option('--set-aside', 'list only the data that is set aside, with its origin, size and age')
    .action(async (flags: ListFlags & { readonly setAside?: boolean }) => {
      const filters = parseFilters(flags.filter, FILTERS)
      const api = await context.connect()
      const [{ volumes, users }, { nodes }, sizes] = await Promise.all([
        api.control.listVolumes({ askEngines: true }),
        api.control.listNodes({}),
        flags.quiet === true || flags.setAside ? undefined : volumeSizes(api),
      ])
      const shown = volumeRows(volumes, users, nodes).filter(
        ({ volume: { spec }, ...row }) =>
          filters.part('name', row.name) &&
          matchExact(filters, 'driver', spec?.driver || 'local') &&
          [...row.nodes, ...row.unusedNodes, ''].some(node => matchExact(filters, 'node', node)) &&
          filters.labels('label', spec?.annotations?.labels),
      )
      if (flags.setAside) {
        const aside = shown.filter(({ volume }) => isSetAsideVolume(volume))
        return context.stdout.write(renderList(aside, setAsideFields(context.clock.now()), flags))
      }
      const hasPolicy = shown.some(({ volume }) => volume.failover)
      context.stdout.write(renderList(shown, fields(sizes, context.clock.now(), hasPolicy), flags))
      for (const { name, volume } of flags.quiet || flags.format ? [] : shown) {
        const problem = volume.failover && (volume.failoverObstacle || volume.failoverProblem)
        if (problem) context.stderr.write(`${describeFailoverProblem(name, problem)}\n`)
      }
      for (const row of shown)
        if (row.nodes.length === 0 && row.unusedNodes.length > 1)
          context.stderr.write(
            `volume ${row.name} has data on ${row.unusedNodes.join(' and ')}; to choose which copy to use (unless each node or replica needs its own), run: skein volume settle ${row.name} --node NODE\n`,
          )
    })
}

function originText({ spec, directory }: Volume): string {
  if (directory?.backupOnly) return `(host path ${directory.path})`
  const original = setAsideFrom({ spec })
  return original === undefined ? '' : `(set aside from ${original})`
}

function backupText(volume: Volume, nowMs: number): string {
  const texts = backupsOf(volume).map(
    (backup, _, all) =>
      (all.length > 1 ? `${destinationName(volume, backup)}: ` : '') + resultText(backup, nowMs),
  )
  return texts.join(', ') || '-'
}

function resultText(backup: VolumeBackup, nowMs: number): string {
  const latest = ago(backup.succeededAtMs, nowMs) || 'none yet'
  return backup.late
    ? `${latest} (late)`
    : backup.error === ''
      ? latest
      : `${latest} (last attempt failed)`
}

function fields(
  sizes: ReadonlyMap<string, number> | undefined,
  nowMs: number,
  hasPolicy: boolean,
): readonly ListField<VolumeRow>[] {
  const sizeOf = (name: string): string => {
    const bytes = sizes?.get(name)
    return bytes === undefined ? '-' : humanSize(bytes)
  }
  return [
    { name: 'Name', header: 'VOLUME NAME', value: ({ name }) => name },
    { name: 'Driver', value: ({ volume }) => volume.spec?.driver || 'local' },
    {
      name: 'Nodes',
      header: 'NODE',
      value: ({ nodes, unusedNodes }) =>
        [...nodes, ...unusedNodes.map(node => `${node} (unused)`)].join(', '),
      inTable: ({ nodes, unusedNodes }) =>
        [...nodes, ...unusedNodes.map(node => `${node} (unused)`)].join(', ') || '-',
    },
    { name: 'Size', value: ({ name }) => sizeOf(name) },
    {
      name: 'Users',
      header: 'USED BY',
      value: ({ services, containers }) => [...services, ...containers].join(', '),
      inTable: ({ volume, services, containers }) =>
        [...services, ...containers].join(', ') || originText(volume),
    },
    { name: 'Backup', header: 'LAST BACKUP', value: ({ volume }) => backupText(volume, nowMs) },
    { name: 'Failover', value: ({ volume }) => failoverState(volume), hidden: !hasPolicy },
  ]
}
