// Goal: containers get the files of submodules and Git LFS, in images, mounts and data directories.
// Method: one manager deploys two private repositories from Gitea, pushed with the real git-lfs.
import t from 'tap'
import { LFS_ATTRIBUTES } from '../../daemon/git/forge.ts'
import { compose, IDLE, IMAGE, Linked } from './linked.ts'
import { GitSite } from './site.ts'

const site = await GitSite.up(t, 'git-submodules', 1)

t.test('deploys a submodule with LFS files, and its next commit', { timeout: 0 }, async t => {
  const theme = await site.gitea.createRepository('theme')
  await theme.git('lfs', 'install', '--local')
  // Gitea's LFS endpoints need basic authentication.
  await theme.git('config', '--unset', 'http.extraHeader')
  const login = `//developer:${site.gitea.adminToken}@`
  await theme.git('remote', 'set-url', 'origin', theme.url.replace('//', login))
  const volumes = ['./theme/www:/www:ro', './theme/data:/data']
  const shop = await Linked.prepare(site, 'shop', {
    ...compose({ web: { ...IDLE, image: 'shop-web', build: '.', volumes } }),
    Dockerfile: `FROM ${IMAGE}\nCOPY theme/www /built\n`,
    '.gitmodules': `[submodule "theme"]\npath = theme\nurl = ${theme.sshUrl}\n`,
  })
  const release = async (text: string): Promise<string> => {
    const id = await theme.push(text, { ...LFS_ATTRIBUTES, 'www/a.bin': text, 'data/b.bin': text })
    await shop.repository.git('update-index', '--add', '--cacheinfo', `160000,${id},theme`)
    await shop.repository.git('commit', '--quiet', '--message', text)
    await shop.repository.git('push', '--quiet')
    return shop.repository.git('rev-parse', 'HEAD')
  }
  const read = async (): Promise<string> =>
    (await site.inside('shop_web', 'cat /built/a.bin /www/a.bin /data/b.bin')).trim()
  await release('1')
  t.match(await theme.git('show', 'HEAD:www/a.bin'), /^oid sha256:/m)
  await shop.link()
  t.equal(await read(), '111')
  await shop.deployed(await release('2'))
  t.equal(await read(), '222')
  t.match((await site.via.exec(site.cluster.command('doctor'))).stdout, /^ok +git /m)
})
