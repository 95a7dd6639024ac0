// Goal: a commit status goes to the repository's own server, in the form that the server documents.
// Method: build requests for each server and each form of URL.
import t from 'tap'
import { commitStatusRequest, isStatusAccepted } from '../../../manager/git/commit-status.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'

const linkTo = (status: string, url: string, apiUrl = '', branch = '') =>
  make(v1.GitLink, {
    spec: { annotations: { name: 'shop' }, status, url, apiUrl, branch },
    secrets: { token: 'T' },
  })

function sent(status: string, state: string, description: string, branch = '') {
  const link = linkTo(status, 'https://h/a/b', '', branch)
  const { headers, body } = commitStatusRequest(link, { commit: 'c0', state, description })
  return { authorization: headers['authorization'], ...JSON.parse(body) }
}

t.test('derives the URL from the repository, unless the API URL is given', async t => {
  const cases = [
    ['github', 'https://GitHub.com/a/b.git', '', 'api.github.com/repos/a/b'],
    ['github', 'ssh://git@ssh.github.com:443/a/b.git', '', 'api.github.com/repos/a/b'],
    ['github', 'git@acme.ghe.com:a/b.git', '', 'api.acme.ghe.com/repos/a/b'],
    ['github', 'https://github.com.example/a/b/', '', 'github.com.example/api/v3/repos/a/b'],
    ['github', 'git@h:a/b', 'https://api.github.com', 'api.github.com/repos/a/b'],
    ['gitea', 'https://h:3000/x/y/a/b.git', '', 'h:3000/x/y/api/v1/repos/a/b'],
    ['gitea', 'ssh://git@h:2222/a/b.git', '', 'h/api/v1/repos/a/b'],
    ['gitea', 'git@h:a/b.git', 'https://web:3000', 'web:3000/api/v1/repos/a/b'],
    ['gitea', 'git@h:a/b.git', 'https://web/x/api/v1', 'web/x/api/v1/repos/a/b'],
    ['gitlab', 'git@gitlab.com:a/b/c.git', '', 'gitlab.com/api/v4/projects/a%2Fb%2Fc'],
    ['gitlab', 'https://h/x/a/b.git', 'https://h/x/api/v4', 'h/x/api/v4/projects/a%2Fb'],
    ['gitlab', 'git@h:x/b.git', 'https://h/x/api/v4', 'h/x/api/v4/projects/x%2Fb'],
  ] as const
  const report = { commit: 'c0', state: 'success', description: '' }
  for (const [status, url, apiUrl, expected] of cases)
    t.equal(
      commitStatusRequest(linkTo(status, url, apiUrl), report).url,
      `https://${expected}/statuses/c0`,
    )
})

t.test("uses each server's names", async t => {
  const common = { state: 'failure', context: 'skein/shop', description: 'x' }
  t.strictSame(sent('github', 'failure', 'x'), { authorization: 'Bearer T', ...common })
  t.strictSame(sent('gitea', 'failure', 'x'), { authorization: 'token T', ...common })
  t.strictSame(sent('gitlab', 'failure', 'x', 'main'), {
    authorization: 'Bearer T',
    state: 'failed',
    name: 'skein/shop',
    description: 'x',
    ref: 'main',
  })
  t.strictSame(
    ['pending', 'success', 'error'].map(state => sent('gitlab', state, '').state),
    ['running', 'success', 'canceled'],
  )
})

t.test('the description is one line that the server accepts', async t => {
  t.equal(sent('github', 'error', 'a\r\n\u001bb \u{1f41b}\n').description, 'a b ?')
  t.equal(sent('github', 'error', 'x'.repeat(300)).description.length, 140)
  t.equal(sent('gitlab', 'error', 'x'.repeat(300)).description.length, 255)
})

t.test('a repeated state is not a failure on GitLab', async t => {
  const accepted = (server: string, status: number, body = ''): boolean =>
    isStatusAccepted(linkTo(server, 'https://h/a/b'), { status, body, headers: {} })
  const repeated = '{"message":"Cannot transition status via :run from :running"}'
  t.ok(accepted('github', 201))
  t.ok(accepted('gitlab', 400, repeated))
  t.notOk(accepted('gitlab', 400, '{"error":"state does not have a valid value"}'))
  t.notOk(accepted('gitea', 400, repeated))
  t.notOk(accepted('github', 301))
})
