module multibeam/bench

go 1.27.0
