import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;

// Four threads write through a pool with default settings. Each argument names a pool and its server, as NAME=HOST.
// Each line of the output has the pool, the thread, "ok" or "error", the time in milliseconds and the row's key.
public class Writer {
  public static void main(String[] arguments) {
    for (String argument : arguments) {
      String[] parts = argument.split("=");
      HikariDataSource pool = new HikariDataSource();
      pool.setJdbcUrl("jdbc:postgresql://" + parts[1] + "/shop");
      pool.setUsername("shop");
      pool.setPassword("shop-demo-only");
      for (int i = 0; i < 4; i++) {
        String name = parts[0] + " " + i;
        new Thread(() -> write(pool, name)).start();
      }
    }
  }

  static void write(HikariDataSource pool, String name) {
    for (long n = 0; ; n++) {
      String key = name.replace(' ', '-') + "-" + n, result = "ok";
      try (var connection = pool.getConnection(); var insert = connection.prepareStatement("INSERT INTO orders VALUES (?)")) {
        insert.setString(1, key);
        insert.executeUpdate();
      } catch (SQLException e) {
        result = "error";
      }
      System.out.println(name + " " + result + " " + System.currentTimeMillis() + " " + key);
      java.util.concurrent.locks.LockSupport.parkNanos(100_000_000);
    }
  }
}
