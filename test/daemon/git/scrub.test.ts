// Goal: no credential of a link reaches its stored output.
// Method: passes lines that contain each kind of credential through the scrubber.
import t from 'tap'
import { registrySecrets, scrubber } from '../../../daemon/git/scrub.ts'

t.test('hides credentials, long variables and passwords in URLs', async t => {
  const auth = Buffer.from('ci:pass:word').toString('base64')
  const registry = registrySecrets(JSON.stringify({ auths: { 'registry.test': { auth } } }))
  const scrub = scrubber(['', '# key\r\nAGE-KEY\n', ...registry], ['8080', 'a-long-password'])
  t.equal(scrub(`${auth} pass:word AGE-KEY a-long-password`), '*** *** *** ***')
  t.equal(
    scrub('port 8080 via http://me:secret@proxy.test'),
    'port 8080 via http://me:***@proxy.test',
  )
  t.equal(scrub('\u001b[2J'), '\\x1b[2J')
})

t.test("shows a variable only where it is part of the site's own address", async t => {
  const site = 'bookshop.example.com'
  const variables = [
    site,
    `https://${site}`,
    'bookshop',
    `https://${site}/hook/k3y`,
    'pass.word.io',
  ]
  const scrub = scrubber([], variables, () => [`${site}/`])
  t.equal(scrub(`https://${site}/ routes[${site}]`), `https://${site}/ routes[${site}]`)
  t.equal(scrub(`${site} bookshop https://${site}/hook/k3y pass.word.io`), `${site} *** *** ***`)
})
