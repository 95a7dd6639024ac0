import { Command } from 'commander'
import type { Config, Secret } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { matchPrefix, parseFilters } from '../../filters.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, labelsText, type ListFlags } from '../list-options.ts'

const FILTERS = ['id', 'label', 'name'] as const

const DRIVER: ListField<Secret | Config> = {
  name: 'Driver',
  value: ({ spec }) => (spec && 'driver' in spec ? (spec.driver?.name ?? '') : ''),
}

/** Implements `secret ls` and `config ls`. */
export function command(context: CommandContext, kind: 'config' | 'secret'): Command {
  return addListOptions(new Command('ls'), FILTERS)
    .description(`List ${kind}s`)
    .action(async (flags: ListFlags) => {
      const filters = parseFilters(flags.filter, FILTERS)
      const { control } = await context.connect()
      const payloads: readonly (Secret | Config)[] =
        kind === 'secret'
          ? (await control.listSecrets({})).secrets
          : (await control.listConfigs({})).configs
      const shown = payloads
        .filter(
          payload =>
            matchPrefix(filters, 'id', payload.id) &&
            matchPrefix(filters, 'name', nameOf(payload)) &&
            filters.labels('label', payload.spec?.annotations?.labels),
        )
        .toSorted((a, b) => naturalCompare(nameOf(a), nameOf(b)))
      const nowMs = context.clock.now()
      const fields: readonly ListField<Secret | Config>[] = [
        { name: 'ID', value: ({ id }) => id },
        { name: 'Name', value: nameOf },
        ...(kind === 'secret' ? [DRIVER] : []),
        {
          name: 'CreatedAt',
          header: 'CREATED',
          value: ({ meta }) => ago(meta?.createdAtMs ?? 0, nowMs),
        },
        {
          name: 'UpdatedAt',
          header: 'UPDATED',
          value: ({ meta }) => ago(meta?.updatedAtMs ?? 0, nowMs),
        },
        { name: 'Labels', value: labelsText, hidden: true },
      ]
      context.stdout.write(renderList(shown, fields, flags))
    })
}
