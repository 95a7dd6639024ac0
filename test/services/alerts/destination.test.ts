// Goal: a channel's URL is accepted as people paste it, or refused with the cause and no secret.
// Method: a table of URLs.
import t from 'tap'
import { messageOf } from '../../../runtime/errors.ts'
import { describeDestination, validateDestination } from '../../../services/alerts/destination.ts'

function problemOf(type: string, url: string, allowHttp = false): string {
  try {
    validateDestination({ type, url, allowHttp, signingSecret: '' })
    return ''
  } catch (error) {
    return messageOf(error)
  }
}

t.test('an invalid URL is refused with the cause', async t => {
  const mail = 'from=a@x.test&to=b@x.test'
  const cases: readonly (readonly [string, string, RegExp])[] = [
    ['pager', 'https://x.test/hush', /type must be one of ntfy, email/],
    ['ntfy', ' \n', /is empty/],
    ['ntfy', 'hush', /must start with a scheme and a host/],
    ['ntfy', 'https:///hush', /must start with a scheme and a host/],
    ['ntfy', 'https://:hush@x.test/', /must end with a topic/],
    ['ntfy', 'http://x.test/hush', /not encrypted.*--allow-http/],
    ['webhook', 'https://x.test/hush\nhttps://y.test', /line break/],
    ['webhook', 'ftp://x.test/hush', /must start with https/],
    ['webhook', 'https://u:12/hush@x.test', /write # as %23/],
    ['webhook', 'https://u:hush%@x.test', /%25/],
    ['telegram', 'https://x.test/bothush', /sendMessage/],
    ['telegram', 'https://x.test/bothush/sendMessage', /has no chat_id/],
    ['email', `https://u:hush@x.test?${mail}`, /smtp:\/\/ or smtps/],
    ['email', `smtp://u:hush#1@x.test?${mail}`, /write # as %23/],
    ['email', `smtp://hush@x.test?${mail}`, /both a user and a password/],
    ['email', 'smtp://u:hush@x.test?to=b@x.test', /one sender/],
    ['email', 'smtp://u:hush@x.test?from=b@x.test', /recipients/],
    ['email', `smtp://u:hush@x.test?${mail}%0D%0ABcc:c@x.test`, /name@domain/],
    ['email', `smtp://u:hush@x.test?${mail}&sendmail=true`, /only the parameters/],
  ]
  for (const [type, url, cause] of cases) {
    t.match(problemOf(type, url), cause, `${type} ${JSON.stringify(url)}`)
    t.notMatch(problemOf(type, url), 'hush')
  }
})

t.test('a pasted URL is accepted, and described without its secrets', async t => {
  const cases = [
    ['ntfy', '\ufeffhttps://:hush@x.test/hush\r\n', 'https://x.test'],
    ['heartbeat', 'http://x.test:8080/hush?key=hush', 'http://x.test:8080'],
    [
      'email',
      'smtps://me@x.test:hush@x.test?from=a@x.test&to=b+ops@x.test,c@x.test',
      'b+ops@x.test, c@x.test via smtps://x.test',
    ],
  ] as const
  for (const [type, url, description] of cases) {
    t.equal(problemOf(type, url, true), '')
    t.equal(describeDestination({ type, url }), description)
  }
})
