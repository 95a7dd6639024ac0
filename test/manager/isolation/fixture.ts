// The real handlers behind the real authorization, with the leader's loops and in-memory agents.
import { Registry } from 'prom-client'
import { type Test } from 'tap'
import { ruleOf } from '../../../daemon/api/rpc/authorize.ts'
import { withAuthorization } from '../../../manager/access/authorizer.ts'
import { accessHandlers } from '../../../manager/access/handlers.ts'
import { controlHandlers } from '../../../manager/api/control.ts'
import { resolveRoutes } from '../../../manager/routes/entries.ts'
import { make } from '../../../proto/codec.ts'
import { NodeAvailability, type Service, type Task, TaskState, v1 } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { parseUserToken } from '../../../proto/user-token.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { deployRequest } from '../../../services/compose/request/request.ts'
import { aWorld, SECOND, settle } from '../world.ts'
import type { Untyped } from '../../daemon/api/https/isolation/shapes.ts'

/** Requests are built by the name of their method. */
export type Any = Untyped
export const ROOT: Caller = { nodeId: 'n1', role: 'local', address: 'local' }
export const MINUTE = 60 * SECOND
export const STACK_LABEL = 'com.docker.stack.namespace'

export const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'accepted',
    (error: StatusError) => error.code,
  )
/** A fix may reject the user's request, or make it harmless. */
export const attempt = (call: Promise<unknown>) => call.catch(() => undefined)
export const requestOf = (projectName: string, text: string, dryRun = false) =>
  deployRequest(parseCompose(text, { fileName: 'compose.yml', env: {}, projectName }), {
    prune: true,
    dryRun,
  })

/** `bob` has the role of the example in docs/operations/access.md. */
export async function apiOf(deps: Any, handlers = controlHandlers(deps)) {
  const control: Any = withAuthorization('Control', handlers, { ...deps, ruleOf })
  const access: Any = accessHandlers(deps)
  const call = async (who: Caller, method: string, init: object = {}): Promise<Any> => {
    const type = (v1 as Any)[`${method.replace(/^./, first => first.toUpperCase())}Request`]
    return control[method](type ? make(type, init as never) : init, who)
  }
  const user = async (name: string, grant: object): Promise<Caller> => {
    const role = { annotations: { name }, rights: ['view', 'logs', 'deploy', 'exec'], ...grant }
    await access.createRole(make(v1.CreateRoleRequest, { spec: role }), ROOT)
    const spec = { annotations: { name }, roles: [name] }
    const made = await access.createCredential(make(v1.CreateCredentialRequest, { spec }), ROOT)
    const credentialId = parseUserToken(made.secret)?.id ?? ''
    return { ...ROOT, role: 'person', person: { credentialId, name, via: 'cli' } }
  }
  const deploy = (who: Caller, stack: string, text: string): Promise<Any> =>
    control.deployStack(requestOf(stack, text), who)
  return { call, user, deploy, bob: await user('bob', { stacks: ['shop'] }) }
}

/** The image `bad` and the command `false` crash, and the image `slow` never becomes healthy. */
export async function aLeader(t: Test, nodes = ['n1']) {
  const w = await aWorld(t, nodes)
  const { store, clock } = w
  for (const agent of w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task => {
      const { image = '', args = [] } = task.spec?.container ?? {}
      if (image.startsWith('bad') || args[0] === 'false') return TaskState.FAILED
      return image.startsWith('slow') ? TaskState.STARTING : usual(task)
    }
  }
  const addresses = () => w.parts.addresses
  const api = await apiOf({ ...w.deps, registry: new Registry(), nodeId: () => 'n1', addresses })
  const run = async (ms: number, stepMs = SECOND): Promise<void> => {
    for (let left = ms; left > 0; left -= stepMs) {
      clock.advance(stepMs)
      await settle()
    }
  }
  const service = (name: string) => store.view(tx => tx.byName('service', name))[0] as Service
  const running = (name: string): readonly Task[] => w.running(service(name)?.id ?? '')
  const crash = (name: string, image: string): void => {
    for (const task of running(name))
      if (task.spec?.container?.image === image) w.agent(task.nodeId).report(task, TaskState.FAILED)
  }
  const setAvailability = (id: string, availability: NodeAvailability) =>
    store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', { ...node, spec: node.spec && { ...node.spec, availability } })
    })
  const route = (id: string) => store.view(resolveRoutes).find(it => it.entry.id === id)?.entry
  const nodesOf = (name: string) => running(name).map(task => task.nodeId)
  return { w, ...api, run, service, running, crash, setAvailability, route, nodesOf }
}
