// Dialogs that add a route to a service, and remove one.
import { Plus } from 'lucide-preact'
import type { ConsoleServiceRow } from '../../../proto/console.ts'
import { PortProtocol, type RouteStatus } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { routeText, routeWarnings } from '../../../services/format/route-status.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { control } from '../../live/call.ts'
import { setRoutes } from '../../live/edit.ts'
import { isSealedCopy } from '../../live/copies.ts'
import { may } from '../../live/permissions.ts'
import { services, tables } from '../../live/store.ts'
import { addWarnings } from '../../live/warnings.ts'
import { stackOf } from '../../model/rights.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { LinkButton } from '../../parts/button.tsx'
import { DeployNotice } from '../../parts/deploy-notice.tsx'
import { Select } from '../../parts/select.tsx'
import { TextField } from '../../parts/text-field.tsx'

export function AddRoute({ isPrimary = false }: { readonly isPrimary?: boolean }) {
  const [id, setId] = useDialogState('')
  const [text, setText] = useDialogState('')
  const [typedPort, setPort] = useDialogState<string | undefined>(undefined)
  const choices = services.value
    .flatMap(view => tables.service.value.get(view.id) ?? [])
    .filter(each => each.spec && !isJob(each.spec) && may('deploy', stackOf(each)))
    .filter(each => !isSealedCopy(stackOf(each)))
  const service = choices.find(each => each.id === id)
  const host = text.trim()
  const port = Number(typedPort ?? '') || knownPort(service)
  const route = (host || 'HOST') + (port === 0 ? '' : `,port=${port}`)
  const name = service ? nameOf(service) : 'SERVICE'
  return (
    <Action
      label="Add route"
      title="Add a route"
      verb="Add"
      icon={Plus}
      isPrimary={isPrimary}
      command={`skein service update --route-add ${shellQuote(route)} ${shellQuote(name)}`}
      run={async () => {
        if (!service?.spec) throw new Error('select a service')
        await setRoutes(service, [...service.spec.routes, { host, port }])
        return announceRoute(service, host)
      }}
    >
      <label>
        Service
        <Select
          required
          options={[
            ['', choices.length === 0 ? 'No services' : 'Select a service'],
            ...choices.map(each => [each.id, nameOf(each)] as const),
          ]}
          value={id}
          change={chosen => {
            setId(chosen)
            setPort(undefined)
          }}
        />
      </label>
      <TextField
        label="Host name"
        hint="Point its DNS records at one or more nodes. A path can follow the name."
        placeholder="shop.example.com"
        required
        value={text}
        change={setText}
      />
      <TextField
        label="Container port"
        hint="Optional if the service publishes one TCP port, or its image exposes one."
        type="number"
        min={1}
        max={65_535}
        value={typedPort ?? String(port || '')}
        change={setPort}
      />
      {service && !service.spec?.routes.some(each => each.port === port) && (
        <p>The tasks of {name} will be replaced in a rolling update.</p>
      )}
      {service && <DeployNotice objects={[service]} />}
    </Action>
  )
}

/**
 * Reports the state of a route that has just been added. The change has succeeded, so a failure
 * here is only a warning.
 * @param before the service without the route
 */
async function announceRoute(before: ConsoleServiceRow, host: string): Promise<string> {
  const known = new Set(before.spec?.routes.map(routeId))
  try {
    const found = await control.listRoutes({ ownerIds: [before.id] })
    addWarnings({ warnings: routeWarnings(found) })
    const added = found.routes.find(({ id }) => !known.has(id))
    if (added) return `Added ${routeText(added)} (state: ${added.state})`
  } catch (error) {
    addWarnings({ warning: `cannot list the routes: ${messageOf(error)}` })
  }
  return `Added ${host} to ${nameOf(before)}`
}

/** Returns the only TCP port that the service publishes or routes, or 0. */
function knownPort(service: ConsoleServiceRow | undefined): number {
  const { routes = [], endpoint } = service?.spec ?? {}
  const published = (endpoint?.ports ?? []).filter(each => each.protocol === PortProtocol.TCP)
  const ports =
    published.length > 0 ? published.map(each => each.target) : routes.map(each => each.port)
  const [port = 0, ...others] = new Set(ports)
  return others.length === 0 ? port : 0
}

/** A container's routes are changed in its form, because that recreates the container. */
export function RouteActions({
  route: { id, ownerKind, ownerId, ownerName },
}: {
  readonly route: RouteStatus
}) {
  const service = tables.service.value.get(ownerId)
  if (!service)
    return may('deploy', ownerName) && ownerKind === 'container' ? (
      <LinkButton href={`#/containers/${ownerId}/edit?section=routes`}>Edit</LinkButton>
    ) : null
  const routes = service.spec?.routes ?? []
  const route = routes.find(each => routeId(each) === id)
  if (!route || !may('deploy', stackOf(service))) return null
  if (route.fromLabels) return <span class="soft">set by a label</span>
  const kept = routes.filter(each => each !== route)
  return (
    <RemoveAction
      name={id}
      command={`skein service update --route-rm ${shellQuote(id)} ${shellQuote(ownerName)}`}
      remove={() => setRoutes(service, kept)}
    >
      <p>
        Requests for {id} will no longer reach {ownerName}.
        {route.redirectHost === '' &&
          !kept.some(each => each.port === route.port) &&
          ' Its tasks will be replaced in a rolling update.'}
      </p>
      <DeployNotice objects={[service]} />
    </RemoveAction>
  )
}
