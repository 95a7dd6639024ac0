// Implements the manager's GitRunner with the real `git`, OpenSSH and the CLI.
import type { GitRunner } from '../../manager/git/runner.ts'
import { checkOut, refOf } from './checkout.ts'
import { type DeployDeps, deployCheckout } from './deploy.ts'
import { removeTree } from './directory.ts'
import { runRemote } from './remote.ts'
import { keyPair, scanHostKeys } from './ssh-keys.ts'
import type { CheckoutDeps } from './workspace.ts'

export type GitRunnerDeps = CheckoutDeps & DeployDeps

export function sandboxedGit(deps: GitRunnerDeps): GitRunner {
  return {
    async heads(remote, branches, signal) {
      const listing = await runRemote(deps, remote, {
        title: 'reading the branches',
        limitMs: deps.limits.queryMs,
        isFrequent: true,
        argv: ['git', 'ls-remote', '--', remote.url, ...branches.map(refOf)],
        signal,
      })
      // Git also lists references whose names only end with a requested name.
      const refs = [...listing.matchAll(/^([\da-f]+)\t(.+)$/gm)]
      return new Map(
        branches.flatMap(branch => {
          const commit = refs.find(([, , ref]) => ref === refOf(branch))?.[1]
          return commit === undefined ? [] : [[branch, commit] as const]
        }),
      )
    },
    async checkOut(remote, request, signal) {
      const checkout = await checkOut(deps, remote, request, signal)
      const { commit, subject, digest, missingPaths, source } = checkout
      return {
        commit,
        head: checkout.head,
        subject,
        digest,
        missingPaths,
        unfetched: checkout.unfetched,
        deploy: (...call) => deployCheckout(deps, checkout, ...call),
        remove: () => removeTree(source),
      }
    },
    scanHostKeys: (host, port) => scanHostKeys(deps, host, port),
    keyPair: privateKey => keyPair(deps, privateKey),
  }
}
