// Goal: a backup's error never contains a credential from the repository's secret.
// Method: interpret output that quotes one.
import t from 'tap'
import { resticFailure } from '../../../../agent/volumes/restic/errors.ts'

t.test('masks credentials, and still recognizes the cause', async t => {
  const environment = {
    AZURE_ACCOUNT_SAS: 'sig=hunter2',
    AZURE_ACCOUNT_NAME: 'shopfiles',
    RESTIC_PASSWORD: 'password',
  }
  const messageFor = (stderr: string) => resticFailure('azure:b:/', stderr, environment).message
  t.equal(
    messageFor('Fatal: Head "https://shopfiles.test/b?sig=hunter2": no such host'),
    'cannot reach azure:b:/: Head "https://shopfiles.test/b?***": no such host',
  )
  t.match(messageFor('Fatal: wrong password or no key found'), /^wrong password for/)
})
