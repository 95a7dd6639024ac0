// Goal: a submodule's URL gets the link's credentials only if it leads to the link's own server.
// Method: resolve each form of URL for an HTTPS link and an SSH link. Nothing is contacted.
import t from 'tap'
import { relatedRemotes } from '../../../daemon/git/related-remotes.ts'

const [HTTPS, SSH] = ['https://git.test/acme/shop.git', 'git@git.test:acme/shop.git']
const secrets = { token: 'SECRET', username: 'SECRET', sshKey: 'SECRET', hostKeys: [], caPem: '' }

/** Marks the remotes that have a credential with `+`. */
const resolved = (url: string, given: string, parent = url): string =>
  relatedRemotes({ ...secrets, url }, parent, given)
    .map(each => (JSON.stringify(each).includes('SECRET') ? '+' : '') + each.url)
    .join(' ')

t.test('resolves relative, HTTPS and SSH URLs', async t => {
  for (const [link, given, expected] of [
    [HTTPS, '../lib.git', '+https://git.test/acme/lib.git'],
    [HTTPS, './lib', '+https://git.test/acme/shop.git/lib'],
    [HTTPS, 'https://GIT.test:443/a/b', '+https://git.test/a/b'],
    [HTTPS, 'git@git.test:a/b', '+https://git.test/a/b'],
    [HTTPS, 'ssh://git@git.test:2222/a/b', '+https://git.test/a/b'],
    [HTTPS, 'https://git.test:8443/a/b', 'https://git.test:8443/a/b'],
    [HTTPS, 'https://git.test.other.test/a/b', 'https://git.test.other.test/a/b'],
    [SSH, '../../a/b', '+git@git.test:a/b'],
    [SSH, 'ssh://git@git.test/srv/b', '+ssh://git@git.test/srv/b'],
    [SSH, 'root@git.test:a/b', '+git@git.test:a/b'],
    [SSH, 'https://git.test/a/b', '+git@git.test:a/b https://git.test/a/b'],
    [SSH, 'git@other.test:a/b', 'https://other.test/a/b'],
  ] as const)
    t.equal(resolved(link, given), expected, `${given} from ${link}`)
  t.equal(resolved(HTTPS, '../c', 'https://other.test/a/b'), 'https://other.test/a/c')
})

t.test('rejects other transports', async t => {
  const local = ['file:///srv/lib', '/srv/lib', 'lib', 'ext::true', '-u:x', '../../../other.test/a']
  for (const given of [...local, 'http://git.test/a', 'git://git.test/a', '../a\nb'])
    t.throws(() => resolved(HTTPS, given), { code: 'InvalidArgument' }, JSON.stringify(given))
})
