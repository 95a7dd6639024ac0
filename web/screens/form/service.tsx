// The pages that create and edit a service.
import { useState } from 'preact/hooks'
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { useKeptState } from '../../live/kept-state.ts'
import { may, mayInAnyStack } from '../../live/permissions.ts'
import { tables } from '../../live/store.ts'
import { DeployNotice, isDeployed } from '../../parts/deploy-notice.tsx'
import { Page } from '../../parts/page.tsx'
import { showToast } from '../../parts/toast.tsx'
import { formContext, suggestedFields } from './context.ts'
import { changedText } from './fields.ts'
import { Conflict, Form, type FormOutcome } from './form.tsx'
import { rebased } from './merge.ts'
import { editService } from './service-edit.ts'
import { serviceEffect } from './service-effects.ts'
import { NEW_SERVICE, serviceForm } from './service-form.ts'

const SERVICES = ['Services', '#/services'] as const

export function NewService() {
  const [suggested] = useState(() => ({ ...NEW_SERVICE, ...suggestedFields() }))
  const [form, setForm] = useKeptState('form', () => suggested)
  const context = formContext('service', true)
  const replicas = form.mode === 'global' ? NEW_SERVICE.replicas : form.replicas
  const edit = { initial: NEW_SERVICE, form: { ...form, replicas } }
  const outcome = (): FormOutcome => {
    const { spec, command } = editService(undefined, edit, context)
    const pruned = `The Compose file of ${form.stack} does not list this service, so a deploy that removes unlisted services removes it.`
    return {
      effects: [serviceEffect(undefined, spec), ...(isDeployed(form.stack) ? [pruned] : [])],
      commands: [command],
      save: async () => saved('Created', await control.createService({ spec })),
    }
  }
  return (
    <Page title="Create a service" above={[SERVICES]}>
      {mayInAnyStack('deploy') ? (
        <Form {...{ context, edit, suggested, setForm, outcome }} cancelHref="#/services" />
      ) : (
        <p class="notice">Creating a service requires the "deploy" permission.</p>
      )}
    </Page>
  )
}

export function EditService({ id }: { readonly id: string }) {
  const all = tables.service.value
  const latest = all.get(id) ?? [...all.values()].find(service => nameOf(service) === id)
  // The form stays open if the service is removed, so that the edit is not lost.
  const [opened] = useState(latest)
  const service = opened ?? latest
  if (!service?.spec)
    return <Page title="Service not found" above={[SERVICES]} lead="It may have been removed." />
  const name = nameOf(service)
  return (
    <Page title={`Edit ${name}`} above={[SERVICES, [name, `#/services/${service.id}`]]}>
      {may('deploy', service.owner || name) ? (
        <ServiceEditor id={service.id} first={versionOf(service, service.spec)} />
      ) : (
        <p class="notice">Editing {name} requires the "deploy" permission.</p>
      )}
    </Page>
  )
}

interface SpecAtVersion {
  readonly spec: ServiceSpec
  readonly specVersion: number
}

function versionOf({ meta }: Pick<Service, 'meta'>, spec: ServiceSpec): SpecAtVersion {
  return { spec, specVersion: meta?.specVersion ?? 0 }
}

function ServiceEditor({ id, first }: { readonly id: string; readonly first: SpecAtVersion }) {
  const context = formContext('service', false)
  const formOf = ({ spec }: SpecAtVersion) => serviceForm(spec, context.networks)
  const [base, setBase] = useKeptState('base', () => ({ ...first, initial: formOf(first) }))
  const [form, setForm] = useKeptState('form', () => base.initial)
  const edit = { initial: base.initial, form }
  const outcome = (): FormOutcome => {
    const { spec, command } = editService(base.spec, edit, context)
    const refreshImage = changedText(edit, 'image') !== undefined
    const request = { id, specVersion: base.specVersion, spec, refreshImage }
    return {
      effects: [serviceEffect(base.spec, spec)],
      commands: [command],
      save: async () => saved('Updated', await control.updateService(request)),
    }
  }
  const conflictOf = (latest: SpecAtVersion) => {
    if (latest.specVersion === base.specVersion) return undefined
    const initial = formOf(latest)
    const merge = (): void => {
      setBase({ ...latest, initial })
      setForm(rebased(edit, initial))
    }
    return <Conflict kind="service" edit={{ initial: base.initial, form: initial }} merge={merge} />
  }
  const live = tables.service.value.get(id)
  const conflict = live?.spec ? (
    conflictOf(versionOf(live, live.spec))
  ) : (
    <p class="notice bad" role="alert">
      This service has been removed.
    </p>
  )
  return (
    <>
      <DeployNotice objects={[base]} />
      <Form {...{ context, edit, setForm, outcome, conflict }} cancelHref={`#/services/${id}`} />
    </>
  )
}

function saved(verb: string, { service }: { readonly service: Service | null }): string {
  showToast(`${verb} ${nameOf(service)}`)
  return `/services/${service?.id ?? ''}`
}
