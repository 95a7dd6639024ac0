// A cluster that reads Traefik labels, with an administrator and roles that are limited to a stack.
import type { Test } from 'tap'
import { resolveRoutes } from '../../../../manager/routes/entries.ts'
import { make } from '../../../../proto/codec.ts'
import { type ServiceSpecInit, v1 } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { startHttpsApi } from './fixture.ts'

export type ServiceParts = Pick<ServiceSpecInit, 'routes' | 'task' | 'rollout'> & {
  readonly labels?: Record<string, string>
  readonly replicated?: { readonly replicas: number }
}

export async function startTeams(t: Test, engine?: (line: string) => unknown) {
  const api = await startHttpsApi(t, engine)
  const { store } = api
  await store.update(tx => {
    const cluster = tx.cluster()
    const proxy = make(v1.ProxySettings, { readLabels: true })
    tx.update('cluster', { ...cluster, spec: cluster.spec && { ...cluster.spec, proxy } })
  })
  const userOf = async (role: string) => {
    const token = await api.tokenOf(role, role)
    const call = (method: string, body: object) => api.call(token, 'Control', method, body)
    return {
      token,
      call,
      /** Creates or updates a service. */
      save(stack: string, name: string, { labels, ...parts }: ServiceParts = {}) {
        const annotations = { name, labels: { [STACK_LABEL]: stack, ...labels } }
        const spec = aSpec(name, { ...parts, annotations })
        return store.view(tx => tx.byName('service', name).length) === 0
          ? call('createService', { spec })
          : call('updateService', { id: name, spec })
      },
      remove: (id: string) => call('removeService', { id }),
      addSecret(name: string, text: string, stack = name) {
        const annotations = { name, labels: { [STACK_LABEL]: stack } }
        return call('createSecret', { spec: { annotations, data: Buffer.from(text) } })
      },
    }
  }
  const teamOf = async (stack: string) => {
    await api.roleOf(stack, ['view', 'deploy'], [stack])
    return userOf(stack)
  }
  return {
    ...api,
    userOf,
    teamOf,
    admin: await userOf('admin'),
    shop: await teamOf('shop'),
    service: (name: string) => store.view(tx => tx.resolve('service', name)),
    entry: (id: string) => store.view(resolveRoutes).find(each => each.entry.id === id)?.entry,
    setFormat: (logFormat: number) =>
      store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat })),
  }
}
