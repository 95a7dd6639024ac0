// Goal: the error of a Git link's attempt never contains its registry credentials.
// Method: start attempts with credentials that are not a JSON object.
import t from 'tap'
import { runAttempt } from '../../../cli/git-deploy/run.ts'
import type { CliDeps } from '../../../cli/run.ts'

t.test('an invalid DOCKER_AUTH_CONFIG is not quoted', async t => {
  const builds = { digest: 'image' }
  const input = { token: '', certificatePem: '', ageKey: '', variables: {}, unfetched: [], builds }
  for (const registryAuth of ['hunter2', '{"auths": hunter2}', '"hunter2"', '["hunter2"]']) {
    const result = await runAttempt([], { ...input, registryAuth }, {} as CliDeps)
    t.match(result, { error: /not a JSON object.*DOCKER_AUTH_CONFIG/, isTransient: false, builds })
    t.notMatch(result.error, /hunter2/)
  }
})
