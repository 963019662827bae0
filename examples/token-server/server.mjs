// A token endpoint for Node.js 26 or newer. It shares a signing key with the Sluice node, and gives browsers
// short-lived tokens for one room:
//
//   node server.mjs KEY_FILE [PORT]
//   curl -X POST 'http://127.0.0.1:3000/token?room=demo&user=ann'
//
// It has no login, so it listens on loopback. Add yours to issueToken.
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const LIFETIME_S = 600;
/** The grants in each room. A token names its rooms by pattern, so an unchecked name such as "*" would open all of them. */
const GRANTS = new Map([
  ['demo', ['subscribe']],
  ['team', ['publish', 'subscribe']],
]);

const [keyFile = 'secret', port = '3000'] = process.argv.slice(2);
const secret = readFileSync(keyFile, 'utf8').trim();

/** Returns a JWT with the algorithm HS256. Any JWT library can do that. @param {object} claims */
function sign(claims) {
  const parts = [{ alg: 'HS256', typ: 'JWT' }, claims];
  const content = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${content}.${createHmac('sha256', secret).update(content).digest('base64url')}`;
}

/** @param {URLSearchParams} query @returns {[status: number, body: string]} */
function issueToken(query) {
  // Take the user from your session instead, and check that they may enter this room.
  const user = query.get('user') ?? '';
  const room = query.get('room') ?? '';
  if (!/^[\w-]{1,40}$/.test(user)) return [400, 'user must be 1 to 40 letters, digits, dashes and underscores'];
  if (!GRANTS.has(room)) return [404, 'no such room'];
  const now = Math.floor(Date.now() / 1000);
  return [200, sign({ sub: user, rooms: [room], can: GRANTS.get(room), iat: now, exp: now + LIFETIME_S })];
}

const server = createServer(({ method, url = '' }, response) => {
  const [path, query] = url.split('?');
  const [status, body] = method === 'POST' && path === '/token' ? issueToken(new URLSearchParams(query)) : [404, 'use POST /token'];
  response.writeHead(status, { 'Content-Type': 'text/plain', 'Cache-Control': 'no-store' }).end(body);
});

server.listen(Number(port), '127.0.0.1', () => {
  const address = /** @type {import('node:net').AddressInfo} */ (server.address());
  console.log(`listening on http://127.0.0.1:${address.port}`);
});
