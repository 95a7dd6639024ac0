import { Command } from 'commander'
import type { Service } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, toFailure, usage } from '../../failure.ts'
import { setReplicas } from '../../spec/apply.ts'
import { draftOf } from '../../spec/draft.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { forEach } from '../each.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'
import { changeService } from './change.ts'
import { suspensionNotice } from '../../../services/service/autoscale-text.ts'

/** `service scale web=5 api=3` sets the replica counts of several services. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('scale'))
    .description('Scale one or more replicated services')
    .argument('<service=replicas...>')
    .option(
      '--force',
      'scale even if a database would start without its data, or data would get a second writer',
    )
    .action(async (pairs: readonly string[], flags: WaitFlags & { readonly force?: boolean }) => {
      const wanted = pairs.map(parsePair)
      const api = await context.connect()
      const scaled: Service[] = []
      const names = wanted.map(pair => pair.name)
      const failure = await forEach(context, names, async name => {
        const replicas = wanted.find(pair => pair.name === name)?.replicas ?? 0
        const { service, dataWarnings } = await changeService(api, name, before => {
          if (before.spec === null) throw new Failure(`service ${name} has no spec`)
          const spec = draftOf(before.spec)
          if (spec.mode !== 'replicated' && spec.mode !== 'replicatedJob')
            throw new Failure(
              `${name}: scale can only be used with replicated or replicated-job mode`,
            )
          setReplicas(spec, replicas)
          return { spec, ...(flags.force && { force: true }) }
        })
        for (const text of dataWarnings) context.stderr.write(`Warning: ${name}: ${text}\n`)
        if (service.spec?.autoscale)
          context.stderr.write(`Warning: ${name}: ${suspensionNotice(name)}\n`)
        scaled.push(service)
        return `${name} scaled to ${replicas}`
      }).catch(toFailure)
      await waitForAll(context, api, scaled, flags, 'update')
      if (failure !== undefined) throw failure
    })
}

/** Parses a scale specifier such as `web=5`. @throws Failure (usage) */
export function parsePair(text: string): { readonly name: string; readonly replicas: number } {
  const [name = '', count = '', ...more] = text.split('=')
  if (name === '' || more.length > 0 || !text.includes('=')) {
    throw usage(`invalid scale specifier "${text}"`, 'use the format SERVICE=REPLICAS, e.g. web=5')
  }
  if (!/^\d{1,9}$/.test(count)) throw usage(`${name}: invalid replicas value "${count}"`)
  return { name, replicas: Number(count) }
}
