// The cards that show a service's settings and environment.
import { useState } from 'preact/hooks'
import type { ConsoleServiceRow } from '../../../proto/console.ts'
import type { Mount, Resources } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { hidden } from '../../../services/permissions/field.ts'
import { SERVICE_SPEC } from '../../../services/permissions/specs.ts'
import { commandText } from '../../../services/format/masking.ts'
import { unboundVolumeNames, withTrueMounts } from '../../../services/data/bound-volume.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { formatNanoCpus } from '../../../services/resource/parse.ts'
import { tables } from '../../live/store.ts'
import { size } from '../../model/text.ts'
import { Environment, RevealButton } from '../../parts/environment.tsx'
import { Facts, lines } from '../../parts/facts.tsx'
import { Section } from '../../parts/section.tsx'

export function ServiceSettings({ service }: { readonly service: ConsoleServiceRow }) {
  const [isRevealed, setRevealed] = useState(false)
  const masked = { ...service, spec: service.spec && hidden(SERVICE_SPEC, service.spec) }
  const hasValues = !equal(valuesOf(service), valuesOf(masked))
  const entries = service.spec?.task?.container?.env ?? []
  return (
    <div class="columns">
      <Section title="Settings">
        <Settings service={isRevealed ? service : masked} />
        {hasValues && <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />}
      </Section>
      <Section title="Environment">
        <Environment entries={entries} />
      </Section>
    </div>
  )
}

/** Returns the fields of the settings card that can be masked. */
function valuesOf({ spec }: ConsoleServiceRow): unknown {
  const { command, args } = spec?.task?.container ?? {}
  return [command, args, spec?.annotations?.labels]
}

function Settings({ service }: { readonly service: ConsoleServiceRow }) {
  const unbound = unboundVolumeNames([...tables.volume.value.values()])
  const { spec, endpoint } = withTrueMounts(service, unbound)
  const task = spec?.task
  const container = task?.container
  if (!task || !container) return null
  const network = (id: string): string => nameOf(tables.network.value.get(id)) || id
  // Hide the stack labels, because the page already shows the stack.
  const labels = Object.entries(spec.annotations?.labels ?? {}).filter(
    ([key]) => !key.startsWith('com.docker.stack.'),
  )
  return (
    <Facts
      facts={[
        ['Image', <code key="image">{container.image}</code>],
        ['Command', commandText([...container.command, ...container.args])],
        ['Networks', task.networks.map(({ target }) => network(target)).join(', ')],
        ['Addresses', (endpoint?.virtualIps ?? []).map(({ address }) => address).join(', ')],
        ['Mounts', lines(container.mounts.map(mount => `${sourceText(mount)} → ${mount.target}`))],
        ['Secrets', container.secrets.map(({ secretName }) => secretName).join(', ')],
        ['Configs', container.configs.map(({ configName }) => configName).join(', ')],
        ['Placement', (task.placement?.constraints ?? []).join(', ')],
        ['Priority', spec.priority ? String(spec.priority) : ''],
        ['Reserved', amounts(task.resources?.reservations)],
        ['Limits', amounts(task.resources?.limits)],
        ['Labels', lines(labels.map(([key, value]) => `${key}=${value}`))],
      ]}
    />
  )
}

function sourceText({ source, bundle, entries }: Mount): string {
  return bundle || entries.length > 0 ? 'project files' : source || 'new volume'
}

function amounts(amounts: Resources | null | undefined): string {
  if (!amounts) return ''
  const { nanoCpus, memoryBytes } = amounts
  return [
    ...(nanoCpus === 0 ? [] : [`${formatNanoCpus(nanoCpus)} CPUs`]),
    ...(memoryBytes === 0 ? [] : [`${size(memoryBytes, 1_024)} memory`]),
  ].join(', ')
}
