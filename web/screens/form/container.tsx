// The pages that create and edit a standalone container.
import { useState } from 'preact/hooks'
import { equal } from '../../../runtime/equal.ts'
import { requireReplaceable } from '../../../services/docker/containers/replacement.ts'
import type { Json } from '../../../services/docker/json.ts'
import { COMPOSE_LABEL } from '../../../services/project/compose-project.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { apiRequest, bytesOf, control, launchContainer } from '../../live/call.ts'
import { containers } from '../../live/containers.ts'
import { useKeptState } from '../../live/kept-state.ts'
import { may, mayInAnyStack } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { nodeNameOf, nodes } from '../../live/store.ts'
import { containerByReference, containerPath } from '../../model/containers.ts'
import { Alert } from '../../parts/alert.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { showToast } from '../../parts/toast.tsx'
import { currentBody, labelsOf } from './container-body.ts'
import { editContainer, mountWarnings } from './container-edit.ts'
import { containerForm } from './container-form.ts'
import { formContext, suggestedFields } from './context.ts'
import { BLANK_FORM, filledRows, fullName } from './fields.ts'
import { Conflict, Form, type FormOutcome } from './form.tsx'
import { rebased } from './merge.ts'
import { omittedSettings, runCommand } from './run-command.ts'

const CONTAINERS = ['Containers', '#/containers'] as const

export function NewContainer() {
  const [suggested] = useState(() => ({
    ...BLANK_FORM,
    restart: 'unless-stopped',
    ...suggestedFields(),
  }))
  const [form, setForm] = useKeptState('form', () => suggested)
  const context = formContext('container', true)
  const edit = { initial: BLANK_FORM, form }
  const outcome = (): FormOutcome => {
    const [name, body] = [fullName(form), editContainer(undefined, edit)]
    return {
      effects: ['Starts one container. The image is pulled if it is missing.'],
      commands: [runCommand(name, body)],
      save: async () => {
        await launchContainer({ name, body })
        return saved(`Created ${name}`, name)
      },
    }
  }
  return (
    <Page title="Create a container" above={[CONTAINERS]}>
      {mayInAnyStack('deploy') ? (
        <Form {...{ context, edit, suggested, setForm, outcome }} cancelHref="#/containers" />
      ) : (
        <p class="notice">Creating a container requires the "deploy" permission.</p>
      )}
    </Page>
  )
}

/** The settings of a container at one time. */
interface ContainerSnapshot {
  readonly name: string
  readonly containerId: string
  readonly nodeId: string
  readonly owner: string
  readonly platform: string
  readonly body: Json
}

async function loadContainer(reference: string): Promise<ContainerSnapshot> {
  const id = containerByReference(containers.value, reference)?.id ?? reference
  const { container, task } = await control.getContainer({ id })
  const spec = requireReplaceable(container)
  const name = specName(spec)
  const containerId = task?.status?.container?.containerId ?? ''
  if (containerId === '') throw new Error(`container ${name} has not been created on a node yet`)
  const inspected = await apiRequest<Json>('GET', `/api/docker/containers/${containerId}/json`)
  const decoded = { ...spec, asked: bytesOf(spec.asked), engineConfig: bytesOf(spec.engineConfig) }
  const owner = container?.owner || name
  return {
    name,
    containerId,
    nodeId: task?.nodeId ?? '',
    owner,
    platform: spec.task?.container?.platform ?? '',
    body: currentBody(decoded, inspected, owner),
  }
}

export function EditContainer({ reference }: { readonly reference: string }) {
  const { data, error } = useQuery(() => loadContainer(reference), [reference])
  if (!data)
    return (
      <Page title="Edit container" above={[CONTAINERS]}>
        {error === '' ? <Loading what="the container" /> : <Alert text={capitalize(error)} />}
      </Page>
    )
  const path = containerPath({ name: data.name, id: data.containerId })
  return (
    <Page title={`Edit ${data.name}`} above={[CONTAINERS, [data.name, `#${path}`]]}>
      {may('deploy', data.owner) ? (
        <ContainerEditor first={data} cancelHref={`#${path}`} />
      ) : (
        <p class="notice">Editing {data.name} requires the "deploy" permission.</p>
      )}
    </Page>
  )
}

function ContainerEditor({
  first,
  cancelHref,
}: {
  readonly first: ContainerSnapshot
  readonly cancelHref: string
}) {
  const [base, setBase] = useKeptState('base', () => first)
  const [latest, setLatest] = useState(first)
  const { name } = base
  const initial = containerForm(name, base.body)
  const [form, setForm] = useKeptState('form', () => initial)
  const context = formContext('container', false)
  const edit = { initial, form }
  const outcome = (): FormOutcome => {
    // Another node can have the same path, but not the same data.
    const node = nodeNameOf(base.nodeId)
    const isPinned =
      node !== '' &&
      nodes.value.length > 1 &&
      filledRows(form, 'constraints').length === 0 &&
      form.mounts.some(({ source }) => source.startsWith('/'))
    const constraints = isPinned ? [{ expression: `node.hostname==${node}` }] : form.constraints
    const body = editContainer(base.body, { initial, form: { ...form, constraints } })
    const omitted = omittedSettings(body).join(', ')
    return {
      effects: [
        ...mountWarnings(edit),
        'The container is replaced and started. No volume is removed, but the container’s logs and any files outside its volumes are lost. If the new container cannot be created or started, the old one is restored.',
        isPinned ? `The container is constrained to ${node}, which has its host paths.` : '',
        omitted && `These settings are kept, but are missing from the command: ${omitted}.`,
      ].filter(Boolean),
      commands: [['docker', 'stop', name], ['docker', 'rm', name], runCommand(name, body)],
      save: async () => {
        // Not every change to a container reaches the change stream, so check just before saving.
        const current = await loadContainer(name)
        setLatest(current)
        if (!equal(current, base)) throw new Error('nothing was saved; merge the changes first')
        const { containerId: replaces, platform } = base
        await launchContainer({ name, body, platform, replaces })
        return saved(`Recreated ${name}`, name)
      },
    }
  }
  const theirs = containerForm(name, latest.body)
  const merge = (): void => {
    setBase(latest)
    setForm(rebased(edit, theirs))
  }
  const conflict = !equal(latest, base) && (
    <Conflict kind="container" edit={{ initial, form: theirs }} merge={merge} />
  )
  const project = labelsOf(base.body)[COMPOSE_LABEL]
  return (
    <>
      {project !== undefined && (
        <p class="notice wait">
          This container belongs to the Compose project {project}. When Compose next recreates it,
          changes made here are lost. To keep them, edit the Compose file instead.
        </p>
      )}
      <Form {...{ context, edit, setForm, outcome, conflict, cancelHref }} />
    </>
  )
}

function saved(message: string, name: string): string {
  showToast(message)
  return `/containers/${encodeURIComponent(name)}`
}
