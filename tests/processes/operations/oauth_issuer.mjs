// An OpenID provider for oauth_issuer.py: node oauth_issuer.mjs FOLDER PORT LIFETIME_S
// FOLDER has tls.key, tls.crt, and key-names, which lists the signing keys. The first signs. SIGHUP reads them again.
import { createPrivateKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import Provider from 'oidc-provider';

const [folder, port, lifetime] = process.argv.slice(2);
const read = (name) => readFileSync(`${folder}/${name}`, 'utf8');

function makeHandler() {
  const keys = read('key-names').split(' ').map((kid) => (
    { ...createPrivateKey(read(`${kid}.pem`)).export({ format: 'jwk' }), kid, use: 'sig' }));
  const clients = ['node', 'admin', 'java', 'librdkafka'].map((name) => (
    { client_id: name, client_secret: `${name}-secret`, grant_types: ['client_credentials'], redirect_uris: [], response_types: [] }));
  const resource = { scope: '', audience: 'kafka', accessTokenFormat: 'jwt', jwt: { sign: { kid: keys[0].kid } } };
  return new Provider(`https://localhost:${port}`, {
    jwks: { keys },
    clients,
    ttl: { ClientCredentials: Number(lifetime) },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: { enabled: true, defaultResource: () => 'urn:kafka', getResourceServerInfo: () => resource },
    },
  }).callback();
}

let handler = makeHandler();
process.on('SIGHUP', () => {
  handler = makeHandler();
  console.log('ready');
});
createServer({ key: read('tls.key'), cert: read('tls.crt') }, (request, response) => handler(request, response))
  .listen(Number(port), '127.0.0.1', () => console.log('ready'));
