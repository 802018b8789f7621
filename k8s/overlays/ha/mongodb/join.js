// @ts-nocheck: mongosh provides the globals.

// Waits until this member is the primary or a secondary. The first member creates the replica set. If it has only lost
// its volume, the others refuse that, and it copies their data.
const members = [0, 1, 2].map((number) => ({ _id: number, host: `mongodb-${number}.mongodb:27017` }));

for (let attempt = 0; attempt < 30; attempt++) {
  const state = db.hello();
  if (state.setName && (state.isWritablePrimary || state.secondary)) quit(0);

  if (!state.setName && os.hostname() === "mongodb-0") {
    try {
      db.auth(process.env.MONGO_INITDB_ROOT_USERNAME, process.env.MONGO_INITDB_ROOT_PASSWORD);
      rs.initiate({ _id: "marea", members });
    } catch (error) {
      print(error.message);
    }
  }
  sleep(2000);
}

print("this member is neither the primary nor a secondary yet");
quit(1);
