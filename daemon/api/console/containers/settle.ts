// Finishes or undoes a container edit, from any point. Every step is idempotent.
// @see docs/design/console.md#replacing-a-container
import { EditAction, type NetworkAttachmentSpec } from '../../../../proto/index.ts'
import { ignoreCodes, messageOf } from '../../../../runtime/errors.ts'
import { omitEmpty } from '../../../../services/docker/json.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { type ContainerEditDeps, EditLease } from './lease.ts'
import { judgeReplacement } from './verdict.ts'

/** Takes over an abandoned edit, and keeps the new container if it works. */
export async function recoverEdit(deps: ContainerEditDeps, id: string): Promise<void> {
  const { container, task } = await deps.control.getContainer({ id })
  if (!container?.edit || !task) return
  const lease = new EditLease(deps, container)
  await lease.hold(EditAction.EDIT_TAKE_OVER, async () => {
    try {
      await settleEdit(deps, lease, lease.edit.outcome || (await outcomeOf(deps, lease)))
    } catch (error) {
      await lease.record(EditAction.EDIT_RENEW, messageOf(error))
      throw error
    }
  })
}

async function outcomeOf(deps: ContainerEditDeps, lease: EditLease): Promise<EditAction> {
  const engineId = await engineIdOf(deps, lease.edit.newId)
  if (!engineId) return EditAction.EDIT_UNDO
  const { failure } = await judgeReplacement(deps, lease, engineId)
  return failure ? EditAction.EDIT_UNDO : EditAction.EDIT_KEEP
}

/** The outcome is stored first and never changes, so that one of the containers always remains. */
export async function settleEdit(
  deps: ContainerEditDeps,
  lease: EditLease,
  proposed: EditAction,
): Promise<void> {
  await lease.record(proposed)
  if (lease.edit.outcome === EditAction.EDIT_KEEP) return remove(deps, lease.containerId)
  // Unlike a removal, a stop fails on a lost node, where the container may still be writing.
  const engineId = await engineIdOf(deps, lease.edit.newId)
  if (engineId)
    await deps.docker.request('POST', `/containers/${engineId}/stop`).catch(ignoreCodes('NotFound'))
  await remove(deps, lease.edit.newId)
  await restore(deps, lease)
  await lease.record(EditAction.EDIT_END)
}

async function restore({ docker, control }: ContainerEditDeps, lease: EditLease): Promise<void> {
  const { containerId: id, edit } = lease
  const { container, task } = await control.getContainer({ id })
  const Container = task?.status?.container?.containerId || id
  const post = (action: string, body?: object): Promise<unknown> =>
    docker.request('POST', `/containers/${Container}/${action}`, body)
  const { Name } = await docker.request('GET', `/containers/${Container}/json`)
  // The container should run again even if one of its settings cannot be restored.
  const failures: unknown[] = []
  const attempt = (step: Promise<unknown>): Promise<unknown> =>
    step.catch((error: unknown) => failures.push(error))
  // The engine may still be carrying out the earlier stop, and would ignore a start meanwhile.
  if (edit.needsStart) await attempt(post('stop'))
  const isRenamed = Name !== `/${edit.name}`
  if (isRenamed && edit.restartsAlways) await post('update', { RestartPolicy: { Name: 'always' } })
  if (isRenamed) await attempt(post(`rename?name=${encodeURIComponent(edit.name)}`))
  else if (nameOf(container) !== edit.name)
    await attempt(control.updateContainer({ id, name: edit.name }))
  for (const network of edit.networks) {
    if (task?.networks.some(({ networkId }) => networkId === network.target)) continue
    const body = { Container, EndpointConfig: endpointConfig(network) }
    await attempt(docker.request('POST', `/networks/${network.target}/connect`, body))
  }
  if (edit.needsStart) {
    await post('start')
    await lease.record(EditAction.EDIT_STARTED)
  }
  if (failures.length > 0) throw failures[0]
}

function endpointConfig(network: NetworkAttachmentSpec): object {
  return omitEmpty({
    IPAMConfig: { IPv4Address: network.addresses[0], IPv6Address: network.ipv6Addresses[0] },
    Aliases: network.aliases,
    MacAddress: network.mac,
    Links: network.links,
    DriverOpts: network.driverOptions,
    GwPriority: network.gatewayPriority,
  })
}

async function remove(deps: ContainerEditDeps, id: string): Promise<void> {
  const engineId = await engineIdOf(deps, id)
  if (engineId) await deps.docker.remove(engineId)
  else if (engineId === '') await deps.control.removeContainer({ id, force: true })
}

/** Returns '' if no engine has created the container yet, and undefined if it does not exist. */
async function engineIdOf({ control }: ContainerEditDeps, id: string): Promise<string | undefined> {
  if (id === '') return undefined
  const found = await control.getContainer({ id }).catch(ignoreCodes('NotFound'))
  const engineId = found?.task?.status?.container?.containerId ?? ''
  // The ID of a removed container can become the name of another one.
  return found?.container && [found.container.id, engineId].includes(id) ? engineId : undefined
}
