/** The URL of the Sluice node. */
export const server = 'http://127.0.0.1:8080';

// This stands in for your login. Each tab that publishes needs its own identity.
const user = crypto.randomUUID();

/** Gets a token from examples/token-server. */
export async function fetchToken(room: string): Promise<string> {
  const response = await fetch(`/token?${new URLSearchParams({ room, user })}`, { method: 'POST' });
  if (!response.ok) throw new Error(`the token endpoint responded with ${response.status}`);
  return response.text();
}
