// A leader with in-memory agents, and a repository whose commits are lists of service specs.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { controlHandlers } from '../../../manager/api/control.ts'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import type { InternetClient, InternetResponse } from '../../../manager/certificates/internet.ts'
import { gitLinks } from '../../../manager/git/links.ts'
import type { GitDeployRequest, GitRunner } from '../../../manager/git/runner.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { make } from '../../../proto/codec.ts'
import {
  type GitLinkSpecInit,
  type GitLinkStatus,
  GitState,
  type LinkGitRequestInit,
  type ServiceSpec,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { parseUserToken } from '../../../proto/user-token.ts'
import { abortable } from '../../../runtime/abort.ts'
import { hasCode, messageOf, StatusError } from '../../../runtime/errors.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { aCluster } from '../workloads/rollout/cluster.ts'
import { SECOND, settle } from '../world.ts'
import { aHistory } from './history.ts'

export const SHOP = { stack: 'shop' }
export const web = (image: string) => aSpec('shop_web', { task: { container: { image } } })

/** A string is the error of an invalid file. */
type Content = readonly ServiceSpec[] | string

interface Commit {
  readonly id: string
  readonly services: Content | ((variables: GitDeployRequest['variables']) => Content)
  readonly digest: string
}

export async function aLinkedStack(t: Test, more: Partial<ControlDeps> = {}, nodes = ['n1']) {
  const cluster = await aCluster(t, nodes)
  const { w } = cluster
  for (const agent of w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task => (task.spec?.container?.image === 'bad' ? TaskState.FAILED : usual(task))
  }
  const server = {
    head: undefined as Commit | undefined,
    history: [] as Commit[],
    unsetVariables: [] as string[],
    isDown: false,
    /** The submodules whose server is down. The stack needs only `lib`. */
    unreachable: [] as string[],
    polls: 0,
    checkouts: 0,
    statusCode: 201,
    /** The next responses to commit statuses. */
    responses: [] as Partial<InternetResponse>[],
    statusUrls: [] as string[],
    statuses: [] as string[],
    deploys: [] as GitDeployRequest[],
    /** The plans that the deploy commands would print. */
    plans: [] as unknown[],
    /** Deploy commands wait for it, as if they were building. */
    building: Promise.resolve(),
    hasStalled: false,
    declaresAtomic: false,
  }
  const headNow = () => {
    if (server.isDown) throw new StatusError('Unavailable', 'connection refused')
    return server.head
  }
  const callerOf = ({ token }: GitDeployRequest): Caller => {
    const credentialId = parseUserToken(token)?.id ?? ''
    return { ...caller, role: 'person', person: { credentialId, name: 'git:shop', via: 'cli' } }
  }
  const send = async (request: GitDeployRequest, services: readonly ServiceSpec[]) => {
    const fields = { name: request.stack, atomic: true, prune: true, message: request.message }
    const { declaresAtomic } = server
    const whole = { ...make(v1.DeployStackRequest, { ...fields, declaresAtomic }), services }
    const response = await control.deployStack(whole, callerOf(request))
    server.plans.push(response.steps, response.warnings)
    return response
  }
  const git: GitRunner = {
    async heads(_remote, branches) {
      server.polls++
      const head = headNow()
      return new Map(head && branches.includes('main') ? [['main', head.id]] : [])
    },
    async checkOut(_remote, { branch, pin }) {
      const newest = headNow()
      if (!newest || branch !== 'main')
        throw new StatusError('NotFound', `branch ${branch} not found`)
      const head = pin ? server.history.find(({ id }) => id.startsWith(pin.commit)) : newest
      if (!head) throw new StatusError('InvalidArgument', 'branch main has no such commit')
      server.checkouts++
      const { unreachable } = server
      return {
        unfetched: unreachable.map(path => ({
          kind: 'submodule',
          path,
          reason: '',
          isTransient: true,
        })),
        head: pin?.isVerified === false ? newest.id : undefined,
        commit: head.id,
        subject: `subject of ${head.id}`,
        digest: head.digest,
        missingPaths: ['gone'],
        remove: async () => void server.checkouts--,
        async deploy(request, signal) {
          server.deploys.push(request)
          request.onLine(`deploying ${head.id}`)
          if (unreachable.includes('lib'))
            return {
              error: 'lib is down',
              isTransient: false,
              builds: {},
              awaitedContent: ['submodule lib'],
            }
          await abortable(server.building, signal, () => new StatusError('Cancelled', 'killed'))
          const services =
            typeof head.services === 'function' ? head.services(request.variables) : head.services
          let isTransient = false
          const failed = (thrown: unknown): string => {
            isTransient = hasCode(thrown, 'Aborted')
            return messageOf(thrown)
          }
          const error =
            typeof services === 'string'
              ? services
              : await send(request, services).then(() => '', failed)
          if (server.hasStalled)
            await abortable(
              new Promise(() => undefined),
              signal,
              () => new StatusError('Cancelled', 'killed'),
            )
          return { error, isTransient, builds: {}, unsetVariables: server.unsetVariables }
        },
      }
    },
    scanHostKeys: async host => [`ssh-ed25519 AAAA${Buffer.from(host).toString('base64')}`],
    keyPair: async key => ({
      privateKey: key || 'generated-key',
      publicKey: 'ssh-ed25519 AAAApub',
    }),
  }
  const internet = {
    async request({ url, body = '' }) {
      if (server.isDown) throw new Error('connection refused')
      server.statusUrls.push(url)
      server.statuses.push(`${url.split('/').at(-1)} ${JSON.parse(body).state}`)
      return { status: server.statusCode, headers: {}, body: '', ...server.responses.shift() }
    },
  } as InternetClient
  const { history: gitHistory } = await aHistory(t, w.deps)
  const lead = () => {
    const links = gitLinks({ ...loopDeps(w.deps), gitHistory }, git, internet)
    for (const loop of links.loops) loop.start()
    return links
  }
  let term = lead()
  const stop = () => Promise.all(term.loops.map(loop => loop.stop()))
  t.teardown(async () => void (await stop()))
  const control = controlHandlers({
    ...w.deps,
    registry: new Registry(),
    nodeId: () => 'n1',
    git,
    gitHistory,
    gitLinks: () => term,
    ...more,
  })
  const run = async (ms: number, stepMs = 500) => {
    for (let left = ms; left > 0; left -= stepMs) {
      w.clock.advance(stepMs)
      await settle()
    }
  }
  const status = async () => (await control.getGitLog(SHOP, caller)).status as GitLinkStatus
  const attempt = async () => {
    const { commit, state = 0, number } = (await status()).link?.attempt ?? {}
    return `${number} ${commit} ${GitState[state]}`
  }
  return {
    ...cluster,
    control,
    server,
    gitHistory,
    run,
    send,
    status,
    attempt,
    image: () => cluster.images('shop_web').join(),
    tokens: () => w.store.view(tx => tx.list('credential')).length,
    problems: async () =>
      (await control.listProblems(make(v1.ListProblemsRequest, {}), caller)).problems
        ?.filter(({ kind }) => kind === 'link')
        .map(({ code }) => code),
    async link(spec: GitLinkSpecInit = {}, request: LinkGitRequestInit = {}) {
      const url = 'https://git.test/acme/shop.git'
      const defaults = { annotations: { name: 'shop' }, url, branch: 'main', roles: ['deployer'] }
      const whole = make(v1.LinkGitRequest, { spec: { ...defaults, ...spec }, ...request })
      return control.linkGit(whole, caller)
    },
    /** Sends a webhook too, unless the stack is not linked yet. */
    async push(id: string, services: Commit['services'], waitMs = 20 * SECOND, digest = id) {
      server.head = { id, services, digest }
      server.history.push(server.head)
      await control.pollGit(SHOP, caller).catch(() => undefined)
      await run(waitMs)
    },
    /** Returns the function that ends the build. */
    startBuild() {
      let finish = (): void => undefined
      server.building = new Promise(resolve => (finish = resolve))
      return finish
    },
    async changeLeader() {
      await stop()
      term = lead()
    },
  }
}
