export async function chargeOnce(stepId, tenant, cents) {
  const { client } = await globalThis.balsa;
  await client.transact(async (tx) => {
    if ((await tx.get(`charges/${stepId}`)) !== undefined) return;
    tx.putJson(`charges/${stepId}`, { tenant, cents });
    tx.putJson(`bills/${tenant}`, ((await tx.getJson(`bills/${tenant}`)) ?? 0) + cents);
  });
}
