import { getClient } from "../../lib/client";

export async function GET(): Promise<Response> {
  const client = await getClient();
  return Response.json({ visits: Number((await client.getText("visits")) ?? 0) });
}

export async function POST(request: Request): Promise<Response> {
  const client = await getClient();
  await client.put("last-visitor", await request.text());
  return Response.json({ visits: await client.increment("visits") });
}
