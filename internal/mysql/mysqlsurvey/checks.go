package mysqlsurvey

import (
	"context"
	"fmt"
	"path"
	"strings"

	"tripod.dev/tripod/internal/mysql/mysqlversion"
	"tripod.dev/tripod/internal/mysql/server"
)

func (s *Survey) checkVersion() error {
	if !s.isMariaDB() {
		return mysqlversion.Check(s.Version)
	}
	version, err := server.ParseVersion(s.Version)
	if err != nil {
		return err
	}
	return version.CheckSupported()
}

// examples lists the first names.
func examples(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

func (s *Survey) checkFacts() {
	for _, check := range []struct{ fact, problem string }{
		{"engine", "a restart or a failover would lose the rows of these tables: %s. Run ALTER TABLE ... ENGINE = InnoDB for each"},
		{"reserved", "Tripod needs these names: %s. Rename or drop them"},
		{"replica", "these clients read the binlog, and would lose their position: %s. Stop them, and set them up again after the takeover"},
		{"hostname", "Tripod turns off name resolution, so these accounts could not log in: %s. Use RENAME USER to give them an IP range"},
		{"passwordless", "Tripod would expose the database on a node port, where anyone could log in as %s. Set a password, or lock the account"},
		{"semisync", "these deprecated plugins conflict with the ones that Tripod loads: %s. Run UNINSTALL PLUGIN for each"},
		{"encrypted", "Tripod does not replicate encryption keys, and the database uses encryption (%s). Use an encrypted volume instead"},
		{"external", "these tablespaces have an absolute path: %s. Re-create their tables in the data directory"},
	} {
		if names := s.facts[check.fact]; len(names) > 0 {
			s.refuse(check.problem, examples(names))
		}
	}
	if accounts := s.facts["x509"]; len(accounts) > 0 && !path.IsAbs(s.variables.first("ssl_ca")) {
		s.refuse("these accounts need client certificates, whose CA the standbys would lack: %s. Mount the CA from a Secret, and set ssl_ca", examples(accounts))
	}
	if strings.HasPrefix(s.User, "0:") {
		s.refuse("the database's files belong to root, and Tripod does not run %s as root: change their owner to the database's user", s.Product)
	}
}

// resolve returns the absolute form of a path that the server reports.
func (s *Survey) resolve(file string) string {
	if path.IsAbs(file) {
		return path.Clean(file)
	}
	return path.Join(s.Data, file)
}

func (s *Survey) checkVariables() {
	v := s.variables
	for _, name := range []string{"read_only", "skip_networking", "binlog_encryption", "innodb_redo_log_encrypt", "innodb_undo_log_encrypt"} {
		if v.first(name) == "ON" {
			s.refuse("%s is on, and Tripod would turn it off. Turn it off first", name)
		}
	}
	if v.first("wsrep_on") == "ON" || v.first("group_replication_group_name") != "" {
		s.refuse("the database is a member of a Galera or Group Replication cluster, which manages its own failovers")
	}
	for _, name := range []string{"innodb_data_home_dir", "innodb_log_group_home_dir", "innodb_undo_directory", "innodb_doublewrite_dir", "aria_log_dir_path"} {
		if s.resolve(v.first(name)) != s.Data {
			s.refuse("%s is %s, and Tripod needs all InnoDB and Aria files in the data directory. Move them there", name, v.first(name))
		}
	}
	if binlog := path.Join(s.Data, s.Binlog); s.Binlog != "" &&
		(s.resolve(v.first("log_bin_basename")) != binlog || s.resolve(v.first("log_bin_index")) != binlog+".index") {
		s.refuse("the binlog must be in the data directory, with the default index name. Set log_bin=%s, and remove log_bin_index", s.Binlog)
	}
	if engine := v.first("default_storage_engine"); engine != "InnoDB" {
		s.refuse("default_storage_engine is %s, and Tripod protects only InnoDB tables. Set it to InnoDB", engine)
	}
	if s.isMariaDB() && v.first("init_connect") != "" {
		s.refuse("Tripod uses MariaDB's init_connect to hold back clients. Move its statements to the clients, and run SET GLOBAL init_connect = ''")
	}
	if algorithm := v.first("innodb_compression_algorithm"); algorithm != "" && algorithm != "zlib" && algorithm != "none" {
		s.refuse("innodb_compression_algorithm is %s, whose plugin Tripod does not load for crash recovery. Rebuild the compressed tables with zlib", algorithm)
	}
}

// checkInstallation looks for the files that the guard needs in the image.
func (s *Survey) checkInstallation(ctx context.Context, c Container) {
	directory, files := s.variables.first("plugin_dir"), []string{"auth_socket.so", "mysql_clone.so", "semisync_source.so", "semisync_replica.so"}
	if s.isMariaDB() {
		directory, files = s.Programs, []string{"sbin/mariadbd", "bin/mariadb", "bin/mariadb-dump", "bin/mariadb-install-db"}
	}
	command := []string{"ls"}
	for _, file := range files {
		command = append(command, path.Join(directory, file))
	}
	if _, err := c(ctx, command); err != nil {
		s.refuse("the image lacks a file that Tripod needs. Use an image with a complete %s installation: %v", s.Product, err)
	}
}

func (s *Survey) noteChanges() {
	if tables := s.facts["unprotected"]; len(tables) > 0 {
		s.note("WARNING: A crash or a failover can lose writes to these MyISAM or Aria tables: %s. Convert them to InnoDB.", examples(tables))
	}
	if accounts := s.facts["super"]; len(accounts) > 0 {
		s.note("WARNING: These accounts have SUPER, and can bypass replication or write to a standby: %s. Applications must not use them.", examples(accounts))
	}
	if s.Binlog == "" {
		s.note("Tripod will turn on the binlog, which needs space on the volume for three days of writes by default.")
	} else {
		s.note("Tripod will start a new binlog, so take a new full backup for point-in-time recovery. " +
			"The old files stay in .tripod-aside on the volume until you delete them.")
	}
	if mode := s.variables.first("enforce_gtid_consistency"); !s.isMariaDB() && mode != "ON" {
		s.note("Tripod will turn on GTIDs. To find statements that MySQL would then reject, first run with enforce_gtid_consistency=WARN.")
	}
	if !s.isMariaDB() {
		s.note("Tripod will disable the X Protocol, server-side file import and export, and all storage engines except InnoDB.")
	}
}
